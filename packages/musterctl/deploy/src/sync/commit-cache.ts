import { hash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { withImagePins } from '@muster/core/quadlet/pinned-images';
import { succeeds, tryOrNull } from '@muster/core/runtime/errors';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import type { CommitVariables } from './commit-variables.ts';

/** The result of reading a commit. */
export interface UnitsFromCommit {
  readonly commit: string;
  readonly subject?: string;
  /** This and `committedAt` are absent in the cache of 0.6.0. */
  readonly author?: string;
  readonly committedAt?: number;
  readonly project: string;
  readonly units: NonNullable<ProjectApplyRequest['units']>;
  /** With `build:`, the units with the keys of the builds in place of their outputs. */
  readonly inputs?: UnitsFromCommit['units'];
  /** The hash of `inputs`, or else of `units`. A rebuild must not make an undone commit look new. */
  readonly hash: string;
  readonly variables: CommitVariables;
  /** The result of `fingerprintVariables` when the commit was read. */
  readonly fingerprint: string | null;
}

/**
 * Caches the last commit in the unit's `CacheDirectory=`, so that a sync without a new commit
 * fetches nothing. Only the cluster knows what was applied, so losing the cache just costs a fetch.
 */
export class CommitCache {
  readonly #file: string | null;

  /** @param settings - the cache key: all options that affect what is read from a commit */
  constructor(settings: unknown) {
    this.#file = syncCacheFile(`sync-${hashJson(settings)}.json`);
  }

  load(): UnitsFromCommit | null {
    const file = this.#file;
    if (file === null) return null;
    return tryOrNull(() => {
      const content = JSON.parse(readFileSync(file, 'utf8')) as UnitsFromCommit;
      const units = content.inputs ?? content.units;
      return [hashUnits(units), hashWithoutHints(units)].includes(content.hash) ? content : null;
    });
  }

  /** Ignores errors. Without the cache, the next sync simply fetches the commit again. */
  save(content: UnitsFromCommit): void {
    const file = this.#file;
    // Only the owner may read the cache, because unit files may contain secrets.
    if (file !== null)
      succeeds(() => writeFileSync(file, JSON.stringify(content), { mode: 0o600 }));
  }
}

/** Returns a path in the unit's `CacheDirectory=`, or null if it has none. */
export function syncCacheFile(name: string): string | null {
  const [directory = ''] = (process.env['CACHE_DIRECTORY'] ?? '').split(':');
  return directory === '' ? null : path.join(directory, name);
}

/** Pins are left out, or a commit that a user has undone would look new, and be applied again. */
export function hashUnits(units: UnitsFromCommit['units']): string {
  const unpinned = units.map(({ startHint, ...rest }) => {
    // Only this hint changes what is stored.
    const unit = startHint === 'on-demand' ? { ...rest, startHint } : rest;
    if (!unit.file?.includes('\nPinnedImage=')) return unit;
    const options = withImagePins(parseUnitFile(unit.file).options, []);
    return { ...unit, file: serializeUnitFile({ options }) };
  });
  return hashJson(unpinned);
}

/** Returns the hash that a sync of 0.6.0 or earlier has stored for these units as `synced`. */
export function hashWithoutHints(units: UnitsFromCommit['units']): string {
  return hashUnits(units.map(({ startHint: _hint, ...unit }) => unit));
}

function hashJson(value: unknown): string {
  return hash('sha256', JSON.stringify(value));
}
