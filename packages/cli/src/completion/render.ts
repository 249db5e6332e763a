import { readdirSync, statSync } from 'node:fs';
import type { Dirent } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { unitTypes } from '@muster/core';
import type { CursorContext } from './cursor-context.ts';
import type { Completions } from './find-candidates.ts';
import { quoteForShell } from './shell-line.ts';
import type { ShellLine } from './shell-line.ts';
import type { Completion } from './sources.ts';

/**
 * Returns the completions for bash, one on each line. Each replaces the part of the word after the
 * last break character.
 */
export function bashCompletions(
  { list, files }: Completions,
  { before, typed }: CursorContext,
  { kept, quote }: ShellLine,
): string[] {
  const words = [...list.map(({ value }) => value), ...filesLike(typed, files)];
  const whole = [...new Set(words)].map((value) => `${before}${value}`);
  return whole.flatMap((word) => quoteForShell(word.slice(kept.length), quote) ?? []);
}

/**
 * Returns the completions for zsh: the word, a tab and its description. The first line says which
 * files zsh adds: `-` for none, `*` for all, or a list of file extensions.
 */
export function zshCompletions({ list, files }: Completions, { before }: CursorContext): string[] {
  const kind = { file: '*', 'unit file': unitTypes.join(' ') };
  return [files === null ? '-' : kind[files], ...list.map((each) => lineOf(before, each))];
}

/** Returns the completions for fish: the word, a tab and its description. */
export function fishCompletions(
  { list, files }: Completions,
  { before, typed }: CursorContext,
): string[] {
  const found = filesLike(typed, files);
  const all = [...list, ...found.map((value) => ({ value, about: '' }))];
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
  try {
    return readdirSync(path.resolve(real), { withFileTypes: true })
      .filter(({ name }) => name.startsWith(begin) && (begin !== '' || !name.startsWith('.')))
      .flatMap((entry) => {
        if (isDirectory(real, entry)) return [`${directory}${entry.name}/`];
        return isWanted(entry.name) ? [`${directory}${entry.name}`] : [];
      })
      .sort();
  } catch {
    // A missing or unreadable directory simply offers no completions.
    return [];
  }
}

function isDirectory(parent: string, entry: Dirent): boolean {
  if (!entry.isSymbolicLink()) return entry.isDirectory();
  return statSync(path.join(parent, entry.name), { throwIfNoEntry: false })?.isDirectory() ?? false;
}
