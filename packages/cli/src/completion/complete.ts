import type { Command } from 'commander';
import type { ApiClient } from '@muster/client';
import type { Context } from '../connection/context.ts';
import { findCursorContext } from './cursor-context.ts';
import type { CursorContext } from './cursor-context.ts';
import { findCompletions } from './find-candidates.ts';
import { bashCompletions, fishCompletions, zshCompletions } from './render.ts';
import { parseShellLine } from './shell-line.ts';
import type { ClusterLists } from './sources.ts';

/**
 * Returns the words that a shell offers at the cursor. Errors give an empty result and no message.
 * @param args - for bash the line up to the cursor and the value of COMP_WORDBREAKS; for other
 *   shells the words after the program, up to the one at the cursor
 */
export async function completeCommandLine(
  program: Command,
  context: Context,
  { shell, args }: { readonly shell: 'bash' | 'zsh' | 'fish'; readonly args: readonly string[] },
): Promise<string[]> {
  const [text = '', breaks = ''] = args;
  const line = shell === 'bash' ? parseShellLine(text, breaks) : null;
  const cursor = findCursorContext(program, line === null ? args : line.words.slice(1));
  applyGlobals(program, cursor);
  const found = await findCompletions(
    cursor,
    clusterOf(() => context.connect({ isBrief: true })),
  );
  if (line !== null) return bashCompletions(found, cursor, line);
  return shell === 'zsh' ? zshCompletions(found, cursor) : fishCompletions(found, cursor);
}

/**
 * Applies the global options of the completed line, such as --endpoint, to this process. Invalid
 * ones are ignored.
 */
function applyGlobals(program: Command, { globals }: CursorContext): void {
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

function clusterOf(connect: () => ApiClient): ClusterLists {
  const client = once(connect);
  const all = once(() => client().allMachines());
  return {
    units: once(() => client().units()),
    states: once(() => client().states()),
    machines: once(async () => (await all()).machines),
    absent: once(async () => (await all()).absent),
    projects: once(() => client().projects()),
    credentials: once(() => client().credentials()),
    updates: once(() => client().updates()),
    revisions: (project) => client().revisions(project),
  };
}

function once<T>(make: () => T): () => T {
  let made: { readonly value: T } | null = null;
  return () => (made ??= { value: make() }).value;
}
