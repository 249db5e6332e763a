import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

/** A summary of the content of a commit. */
export interface CommitSummary {
  readonly commit: string;
  readonly project: string;
  /** The hash of its units. */
  readonly hash: string;
}

/**
 * Remembers the last commit in the `CacheDirectory=` of the unit, so that a run without news fetches
 * nothing. The cluster alone knows what was applied: a note that is lost only costs a fetch.
 */
export class LastRead {
  readonly #file: string | null;

  /** @param settings - everything that decides what is read from a commit */
  constructor(settings: unknown) {
    const [directory = ''] = (process.env['CACHE_DIRECTORY'] ?? '').split(':');
    this.#file = directory === '' ? null : path.join(directory, `sync-${hashOf(settings)}`);
  }

  load(): CommitSummary | null {
    try {
      const text = this.#file === null ? '' : readFileSync(this.#file, 'utf8');
      const [commit = '', project = '', hash] = text.trim().split(' ');
      return hash === undefined ? null : { commit, project, hash };
    } catch {
      return null;
    }
  }

  save({ commit, project, hash }: CommitSummary): void {
    try {
      if (this.#file !== null) writeFileSync(this.#file, `${commit} ${project} ${hash}\n`);
    } catch {
      // The next run fetches the commit again.
    }
  }
}

export function hashOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex');
}
