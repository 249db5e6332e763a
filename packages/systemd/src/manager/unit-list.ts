import { readlinkSync, statSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import { isAutoRestartSubState } from '@muster/core/model/unit-state';
import type { Clock } from '@muster/core/runtime/clock';
import { tryOrNull } from '@muster/core/runtime/errors';
import { unlessMissing } from '../programs/system-errors.ts';

/** The list is read again after this time, even if there is no sign of a change. */
const maxAgeMs = 10_000;
/** The shorter age limit while a unit awaits a restart: hitting the start limit leaves no sign. */
const maxAgeBeforeRestartMs = 2_000;
/** A time stamp younger than this is not trusted, because another change could get the same one. */
const settledMs = 50;

interface CachedList {
  readonly units: readonly LoadedUnit[];
  readonly until: number;
  readonly exportsChanged: bigint;
}

/**
 * Returns the invocation id that systemd exports for journald while a unit is up, or null. This
 * reads a symbolic link and needs no D-Bus call.
 */
export function readExportedInvocationId(exportDirectory: string, unit: string): string | null {
  // Whatever the reason of a failure is, the callers can do without the link.
  return tryOrNull(() => readlinkSync(`${exportDirectory}/invocation:${unit}`));
}

/**
 * Caches the list of loaded units until there is a sign of a change. While a unit is up, systemd
 * keeps a link for it in /run/systemd/units. The time stamp of this directory therefore changes
 * when a unit starts or ends. Other changes are found within 10 s.
 *
 * Reading the time stamp costs PID 1 nothing. A list of 500 units takes 2 ms of this process and 1
 * ms of PID 1 and the bus.
 */
export class UnitListCache {
  readonly #exportDirectory: string;
  readonly #clock: Clock;
  #cached: CachedList | null = null;
  #invalidations = 0;

  constructor(exportDirectory: string, clock: Clock) {
    this.#exportDirectory = exportDirectory;
    this.#clock = clock;
  }

  /** Call this after anything that may have changed a unit. */
  invalidate(): void {
    this.#invalidations += 1;
    this.#cached = null;
  }

  /** Returns the cached array if nothing has changed, and otherwise the result of `fetch`. */
  async get(fetch: () => Promise<readonly LoadedUnit[]>): Promise<readonly LoadedUnit[]> {
    const now = this.#clock.monotonic();
    const exportsChanged = this.#exportsChanged();
    const cached = this.#cached?.exportsChanged === exportsChanged ? this.#cached : null;
    if (cached !== null && now < cached.until) return cached.units;
    const invalidations = this.#invalidations;
    const fetched = await fetch();
    const isSameAsCached = cached !== null && isDeepStrictEqual(cached.units, fetched);
    const units = isSameAsCached ? cached.units : fetched;
    const isSettled =
      exportsChanged !== null &&
      BigInt(this.#clock.now() - settledMs) * 1_000_000n > exportsChanged &&
      invalidations === this.#invalidations &&
      units.every((unit) => unit.job === null);
    const mayGiveUp = units.some(({ subState }) => isAutoRestartSubState(subState));
    const until = now + (mayGiveUp ? maxAgeBeforeRestartMs : maxAgeMs);
    this.#cached = isSettled ? { units, until, exportsChanged } : null;
    return units;
  }

  /** Returns the directory's modification time in ns since the epoch, or null if it is missing. */
  #exportsChanged(): bigint | null {
    return unlessMissing(() => statSync(this.#exportDirectory, { bigint: true }).mtimeNs);
  }
}
