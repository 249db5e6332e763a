import { readdirSync, statSync } from 'node:fs';
import type { Dirent } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import type { Command, Option } from 'commander';
import type { ApiClient } from '@muster/client/client';
import { tryOrNull } from '@muster/core/runtime/errors';
import { manualTopic } from '@muster/core/runtime/manual';
import { unitTypes } from '@muster/core/unit-file/unit-name';
import { implicitShowCommand } from '@muster/cli-base/args/normalize-arguments';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { verbPath } from '../help/help.ts';
import { builtInTitles } from '../help/topics.ts';
import { FieldsOption } from '../lists/list.ts';
import { findCompletionPosition } from './cursor-context.ts';
import type { CompletionPosition } from './cursor-context.ts';
import { parseShellLine, quoteCompletion } from './shell-line.ts';
import type { ParsedBashLine } from './shell-line.ts';
import { operandCompletionSources, optionCompletionSource } from './sources.ts';
import type { Completion, CompletionRequest, CompletionSource } from './sources.ts';

/**
 * Returns the words that a shell offers at the cursor. Errors give an empty result and no message.
 * @param args - for bash the line up to the cursor and the value of COMP_WORDBREAKS; for other
 *   shells the words after the program, up to the one at the cursor
 */
export async function completeCommandLine(
  program: Command,
  context: CommandContext,
  { shell, args }: { readonly shell: 'bash' | 'zsh' | 'fish'; readonly args: readonly string[] },
): Promise<string[]> {
  const [text = '', breaks = ''] = args;
  const line = shell === 'bash' ? parseShellLine(text, breaks) : null;
  const cursor = findCompletionPosition(program, line === null ? args : line.words.slice(1));
  applyGlobals(program, cursor);
  let client: ApiClient | undefined;
  const connect = () => (client ??= withCachedUnits(context.connect({ isBrief: true })));
  const { list, files } = await candidatesAt({ ...cursor, connect });
  const found = { list: list.filter(({ value }) => value.startsWith(cursor.typed)), files };
  if (line !== null) return bashCompletions(found, cursor, line);
  return shell === 'zsh' ? zshCompletions(found, cursor) : fishCompletions(found, cursor);
}

/**
 * Applies the global options of the completed line, such as --endpoint, to this process. Invalid
 * ones are ignored.
 */
function applyGlobals(program: Command, { globals }: CompletionPosition): void {
  for (const [option, given] of globals) {
    const preset: unknown = option.presetArg ?? given;
    const text = given === true ? preset : given;
    try {
      const value: unknown =
        typeof text === 'string' && option.parseArg !== undefined
          ? option.parseArg<unknown>(text, undefined)
          : text;
      program.setOptionValueWithSource(option.attributeName(), value, 'cli');
    } catch {
      continue;
    }
  }
}

/** Several sources of one operand may need the units, which are requested only once. */
function withCachedUnits(client: ApiClient): ApiClient {
  let units: ReturnType<ApiClient['units']> | undefined;
  return { ...client, units: () => (units ??= client.units()) };
}

/** The words that can be completed at the cursor. */
interface Completions {
  readonly list: readonly Completion[];
  /** The kind of files that are also offered; null for none. */
  readonly files: 'file' | 'unit file' | null;
}

/**
 * Returns the words that fit at the cursor. Names from the cluster are missing if it does not
 * answer.
 */
async function candidatesAt(cursor: CompletionRequest): Promise<Completions> {
  const { wanted, command } = cursor;
  switch (wanted.type) {
    case 'nothing':
      return fixedCandidates([]);
    case 'verb':
      return verbsAt(cursor);
    case 'topic':
      return { list: [...verbsOf(command), ...topics()], files: null };
    case 'flag':
      return { list: flagsOf(command), files: null };
    case 'value':
      return valuesOf(wanted.option, cursor);
    case 'operand':
      return operandsAt(wanted.index, cursor);
  }
}

/** Completes subcommands, and the operands of an implied one, as in `rollout PROJECT`. */
async function verbsAt(cursor: CompletionRequest): Promise<Completions> {
  const command = implicitShowCommand(cursor.command, '');
  const operands = command === null ? null : await operandsAt(0, { ...cursor, command });
  return { list: [...verbsOf(cursor.command), ...(operands?.list ?? [])], files: null };
}

function verbsOf(command: Command): Completion[] {
  const help = command.createHelp();
  return help.visibleCommands(command).flatMap((verb) => {
    const about = help.subcommandDescription(verb);
    return [verb.name(), ...verb.aliases()].map((value) => ({ value, about }));
  });
}

function topics(): Completion[] {
  const pages = builtInTitles().map((page) => ({
    value: manualTopic(page.path),
    about: page.title,
  }));
  return [{ value: 'topics', about: 'list the pages of the manual' }, ...pages];
}

/** Returns the options of the verb and the global options. */
function flagsOf(command: Command): Completion[] {
  const help = command.createHelp();
  const found = new Map<string, string>();
  for (let at: Command | null = command; at !== null; at = at.parent) {
    for (const { long, short, flags, description } of help.visibleOptions(at)) {
      const flag = long ?? short ?? flags;
      if (!found.has(flag)) found.set(flag, description);
    }
  }
  return [...found].map(([value, about]) => ({ value, about }));
}

function valuesOf(option: Option, cursor: CompletionRequest): Completions | Promise<Completions> {
  if (option.argChoices !== undefined) return fixedCandidates(option.argChoices);
  if (option instanceof FieldsOption) {
    // The value is a list separated by commas, of which the last part is completed.
    const before = cursor.typed.slice(0, cursor.typed.lastIndexOf(',') + 1);
    return fixedCandidates(option.fields.map((field) => `${before}${field}`));
  }
  const source = optionCompletionSource(verbPath(cursor.command), option);
  return source === undefined ? fixedCandidates([]) : collect([source], cursor);
}

async function operandsAt(index: number, cursor: CompletionRequest): Promise<Completions> {
  const all = cursor.command.registeredArguments;
  const last = all.at(-1);
  const argument = all[index] ?? (last?.variadic === true ? last : undefined);
  if (argument === undefined) return fixedCandidates([]);
  if (argument.argChoices !== undefined) return fixedCandidates(argument.argChoices);
  const sources = operandCompletionSources[verbPath(cursor.command)] ?? [];
  const { list, files } = await collect(sources[index] ?? sources.at(-1) ?? [], cursor);
  return { list: list.filter(({ value }) => !cursor.operands.includes(value)), files };
}

async function collect(
  sources: readonly CompletionSource[],
  cursor: CompletionRequest,
): Promise<Completions> {
  const kinds = sources.filter((source) => typeof source === 'string');
  const queries = sources.filter((source) => typeof source === 'function');
  const results = await Promise.allSettled(queries.map(async (source) => source(cursor)));
  // Errors are ignored, because a message would garble the line that the user is typing.
  const list = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  return { list, files: kinds[0] ?? null };
}

function fixedCandidates(values: readonly string[]): Completions {
  return { list: values.map((value) => ({ value, about: '' })), files: null };
}

/**
 * Returns the completions for bash, one on each line. Each replaces the part of the word after the
 * last break character.
 */
function bashCompletions(
  { list, files }: Completions,
  { before, typed }: CompletionPosition,
  { kept, quote }: ParsedBashLine,
): string[] {
  const words = [...list.map(({ value }) => value), ...filesLike(typed, files)];
  const whole = [...new Set(words)].map((value) => `${before}${value}`);
  return whole.flatMap((word) => quoteCompletion(word.slice(kept.length), quote) ?? []);
}

/**
 * Returns the completions for zsh: the word, a tab and its description. The first line says which
 * files zsh adds: `-` for none, `*` for all, or a list of file extensions.
 */
function zshCompletions({ list, files }: Completions, { before }: CompletionPosition): string[] {
  const kind = { file: '*', 'unit file': unitTypes.join(' ') };
  return [files === null ? '-' : kind[files], ...list.map((each) => lineOf(before, each))];
}

/** Returns the completions for fish: the word, a tab and its description. */
function fishCompletions(
  { list, files }: Completions,
  { before, typed }: CompletionPosition,
): string[] {
  const all = [...list, ...fixedCandidates(filesLike(typed, files)).list];
  return all.map((each) => lineOf(before, each));
}

function lineOf(before: string, { value, about }: Completion): string {
  return `${before}${value}\t${about.replace(/\s+/g, ' ')}`;
}

/** Returns the paths that begin with the typed text. Directories end with a slash. */
function filesLike(typed: string, kind: Completions['files']): string[] {
  if (kind === null) return [];
  const slash = typed.lastIndexOf('/') + 1;
  const [directory, begin] = [typed.slice(0, slash), typed.slice(slash)];
  const isWanted = (name: string): boolean =>
    kind === 'file' || unitTypes.some((type) => name.endsWith(`.${type}`));
  const real = directory.replace(/^~(?=\/)/, homedir());
  // A missing or unreadable directory simply offers no completions.
  const list = (): string[] =>
    readdirSync(path.resolve(real), { withFileTypes: true })
      .filter(({ name }) => name.startsWith(begin) && (begin !== '' || !name.startsWith('.')))
      .flatMap((entry) => {
        if (isDirectory(real, entry)) return [`${directory}${entry.name}/`];
        return isWanted(entry.name) ? [`${directory}${entry.name}`] : [];
      });
  return tryOrNull(list)?.sort() ?? [];
}

function isDirectory(parent: string, entry: Dirent): boolean {
  if (!entry.isSymbolicLink()) return entry.isDirectory();
  return statSync(path.join(parent, entry.name), { throwIfNoEntry: false })?.isDirectory() ?? false;
}
