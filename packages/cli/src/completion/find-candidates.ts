import type { Command, Option } from 'commander';
import { implicitShowCommand } from '../args/normalize-arguments.ts';
import { verbPath } from '../help/add-help.ts';
import { FieldsOption } from '../lists/list.ts';
import type { CursorContext } from './cursor-context.ts';
import { operandCompletionSources, optionCompletionSource } from './sources.ts';
import type { ClusterLists, Completion, CompletionSource } from './sources.ts';

/** The words that can be completed at the cursor. */
export interface Completions {
  readonly list: readonly Completion[];
  /** The kind of files that are also offered; null for none. */
  readonly files: 'file' | 'unit file' | null;
}

/**
 * Returns the words that fit at the cursor. Names from the cluster are missing if it does not
 * answer.
 */
export async function findCompletions(
  cursor: CursorContext,
  cluster: ClusterLists,
): Promise<Completions> {
  const { list, files } = await candidatesAt(cursor, cluster);
  return {
    list: list.filter(({ value }) => value.startsWith(cursor.typed)),
    files,
  };
}

function candidatesAt(
  cursor: CursorContext,
  cluster: ClusterLists,
): Completions | Promise<Completions> {
  const { wanted, command } = cursor;
  switch (wanted.type) {
    case 'nothing':
      return fixedCandidates([]);
    case 'verb':
      return verbsAt(cursor, cluster);
    case 'flag':
      return { list: flagsOf(command), files: null };
    case 'value':
      return valuesOf(wanted.option, cursor, cluster);
    case 'operand':
      return operandsAt(wanted.index, cursor, cluster);
  }
}

/** Completes subcommands, and the operands of an implied one, as in `rollout PROJECT`. */
async function verbsAt(cursor: CursorContext, cluster: ClusterLists): Promise<Completions> {
  const command = implicitShowCommand(cursor.command, '');
  const operands = command === null ? null : await operandsAt(0, { ...cursor, command }, cluster);
  return { list: [...verbsOf(cursor.command), ...(operands?.list ?? [])], files: null };
}

function verbsOf(command: Command): Completion[] {
  const help = command.createHelp();
  return help.visibleCommands(command).map((verb) => ({
    value: verb.name(),
    about: help.subcommandDescription(verb),
  }));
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

function valuesOf(
  option: Option,
  cursor: CursorContext,
  cluster: ClusterLists,
): Completions | Promise<Completions> {
  if (option.argChoices !== undefined) return fixedCandidates(option.argChoices);
  if (option instanceof FieldsOption) {
    // The value is a list separated by commas, of which the last part is completed.
    const before = cursor.typed.slice(0, cursor.typed.lastIndexOf(',') + 1);
    return fixedCandidates(option.fields.map((field) => `${before}${field}`));
  }
  const source = optionCompletionSource(verbPath(cursor.command), option);
  return source === undefined ? fixedCandidates([]) : collect([source], cursor, cluster);
}

async function operandsAt(
  index: number,
  cursor: CursorContext,
  cluster: ClusterLists,
): Promise<Completions> {
  const all = cursor.command.registeredArguments;
  const last = all.at(-1);
  const argument = all[index] ?? (last?.variadic === true ? last : undefined);
  if (argument === undefined) return fixedCandidates([]);
  if (argument.argChoices !== undefined) return fixedCandidates(argument.argChoices);
  const sources = operandCompletionSources[verbPath(cursor.command)] ?? [];
  const { list, files } = await collect(sources[index] ?? sources.at(-1) ?? [], cursor, cluster);
  return { list: list.filter(({ value }) => !cursor.operands.includes(value)), files };
}

async function collect(
  sources: readonly CompletionSource[],
  cursor: CursorContext,
  cluster: ClusterLists,
): Promise<Completions> {
  const kinds = sources.filter((source) => typeof source === 'string');
  const queries = sources.filter((source) => typeof source === 'function');
  let list: Completion[] = [];
  try {
    list = (await Promise.all(queries.map((source) => source(cluster, cursor)))).flat();
  } catch {
    // Errors are ignored, because a message would garble the line that the user is typing.
  }
  return { list, files: kinds[0] ?? null };
}

function fixedCandidates(values: readonly string[]): Completions {
  return { list: values.map((value) => ({ value, about: '' })), files: null };
}
