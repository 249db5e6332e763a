import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { compareByCodeUnit } from './file-names.ts';

/** A position in a file. */
export interface FileLocation {
  readonly path: string;
  /** The line, counted from 1, or null for the whole file. */
  readonly line: number | null;
}

export function compareLocations(a: FileLocation, b: FileLocation): number {
  return compareByCodeUnit(a.path, b.path) || (a.line ?? 0) - (b.line ?? 0);
}

/** A reason why directories cannot be applied. */
export interface DirectoryProblem extends FileLocation {
  /**
   * - `empty`: a directory has nothing to read.
   * - `unreadable`: a file or directory cannot be read, or a file is not text.
   * - `invalid`: the content of a file is wrong.
   * - `unused`: a file seems to be meant for a unit, but has no effect.
   * - `outside`: a link leads out of the repository.
   */
  readonly kind: 'empty' | 'unreadable' | 'invalid' | 'unused' | 'outside';
  /** The message, as one sentence without a full stop. */
  readonly message: string;
}

export type ProblemCallback = (problem: DirectoryProblem) => void;

/** Reports problems in unit directories, with one line `path:line: message` for each. */
export class DirectoryError extends CommandFailedError {
  readonly problems: readonly DirectoryProblem[];

  constructor(problems: readonly DirectoryProblem[], files = 'unit files') {
    const count = problems.length === 1 ? 'a problem' : `${problems.length} problems`;
    super([`the ${files} have ${count}:`, ...problems.map(formatProblem)].join('\n'));
    this.problems = problems;
  }
}

/**
 * Formats a problem like a compiler, so that editors can jump to `units/web.service:12`. Control
 * characters, which a file name may have, are escaped.
 */
export function formatProblem({ path, line, message }: Omit<DirectoryProblem, 'kind'>): string {
  return `${path}${line === null ? '' : `:${line}`}: ${message}`.replace(
    /\p{Cc}/gu,
    (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
}

/** The directories exceed a size limit. Reading stops, and no other problem is reported. */
export class DirectorySizeError extends DirectoryError {
  constructor(path: string, message: string) {
    super([{ kind: 'invalid', path, line: null, message }]);
  }
}
