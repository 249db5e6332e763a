import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type {
  CheckpointStore,
  InvocationNote,
  UnitCheckpoint,
} from '@muster/core/interfaces/local-state';
import { parseCheckState, parseCrashRecord } from '@muster/core/model/check-state';
import { succeeds } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields, ParseResult } from '@muster/core/text/json-fields';
import { replaceFile } from '../files/replace-file.ts';

export interface CheckpointStoreOptions {
  /** A directory that a reboot empties. It is made when the first checkpoint is written. */
  readonly directory: string;
  readonly bootId: string;
  readonly log: Log;
}

const suffix = '.json';
const temporaryPrefix = '.tmp-';
const maxPlainLength = 200;
/** Checkpoints are padded to this size, because overwriting a file is cheaper than replacing it. */
const paddedBytes = 512;

/** Stores checkpoints in one JSON file for each unit. Only one process may write them at a time. */
export class FileCheckpointStore implements CheckpointStore {
  readonly #options: CheckpointStoreOptions;
  /** Units whose file this process has written with `paddedBytes`. */
  readonly #padded = new Set<string>();
  #isPrepared = false;

  constructor(options: CheckpointStoreOptions) {
    this.#options = options;
  }

  /** Loads the checkpoints of this boot, and removes those of other boots and temporary files. */
  async load(): Promise<ReadonlyMap<string, UnitCheckpoint>> {
    this.#prepare();
    const { directory, bootId, log } = this.#options;
    const checkpoints = new Map<string, UnitCheckpoint>();
    for (const file of readdirSync(directory).toSorted()) {
      const path = join(directory, file);
      if (file.startsWith(temporaryPrefix)) rmSync(path, { force: true });
      if (!file.endsWith(suffix)) continue;
      const parsed = parseCheckpoint(readFileSync(path, 'utf8'));
      if (parsed.type === 'malformed') {
        log.warn(
          { path, problem: parsed.problem },
          'a checkpoint of a unit is not valid and is ignored',
        );
        continue;
      }
      const { record } = parsed;
      if (checkpointFileName(record.unit) !== file)
        log.warn({ path, unit: record.unit }, 'a checkpoint has the file name of another unit');
      else if (record.bootId === bootId) checkpoints.set(record.unit, record);
      else rmSync(path, { force: true });
    }
    return checkpoints;
  }

  async save(checkpoint: UnitCheckpoint): Promise<void> {
    this.#prepare();
    const { directory } = this.#options;
    const { unit, pending } = checkpoint;
    const path = `${directory}/${checkpointFileName(unit)}`;
    const text = `${JSON.stringify(checkpoint).padEnd(paddedBytes - 1)}\n`;
    const fits = Buffer.byteLength(text) === paddedBytes;
    // The checkpoint before a job gets a new file, so that nothing is started while /run is full.
    if (pending === null && fits && this.#padded.has(unit) && overwrite(path, text)) return;
    const temporary = `${directory}/${temporaryPrefix}${process.pid}`;
    replaceFile(path, text, { temporary, mode: 0o600 });
    if (fits) this.#padded.add(unit);
    else this.#padded.delete(unit);
  }

  async remove(unit: string): Promise<void> {
    this.#padded.delete(unit);
    rmSync(join(this.#options.directory, checkpointFileName(unit)), { force: true });
  }

  #prepare(): void {
    if (this.#isPrepared) return;
    mkdirSync(this.#options.directory, { recursive: true, mode: 0o700 });
    this.#isPrepared = true;
  }
}

/**
 * Overwrites a small file in place, and returns false if that fails. The kernel applies a write
 * within one page completely or not at all, even if the process is killed.
 */
function overwrite(path: string, text: string): boolean {
  return succeeds(() => writeFileSync(path, text, { flag: 'r+', encoding: 'utf8' }));
}

/** Returns a file name of at most 255 bytes. A long name gets `~` (in no unit name) and a hash. */
export function checkpointFileName(unit: string): string {
  const escaped = unit.replace(
    /[^A-Za-z0-9:_.@\\-]/gu,
    (char) => `%${Buffer.from(char).toString('hex')}`,
  );
  if (escaped.length <= maxPlainLength && !escaped.startsWith('.')) return escaped + suffix;
  const digest = createHash('sha1').update(unit).digest('hex');
  return `${escaped.replace(/^\.+/, '').slice(0, 150)}~${digest}${suffix}`;
}

export function parseCheckpoint(text: string): ParseResult<UnitCheckpoint> {
  return parseRecord(text, (f) => ({
    unit: f.matching('unit', /./, 'a name'),
    bootId: f.text('bootId'),
    answers: f.count('answers'),
    incarnation: f.count('incarnation'),
    hash: f.text('hash'),
    ...f.optionalTexts('runsWith', 'awaitedRun', 'restartOf', 'jobInvocationId'),
    desiredState: f.oneOf('desiredState', ['loaded', 'launched']),
    restarts: f.count('restarts'),
    ...f.optionalCounts('starts', 'stay', 'run', 'credentialRevision', 'providedRevision'),
    ...f.optionalCounts('leavesUntil', 'acceptedAt', 'port'),
    pending: f.isNull('pending') ? null : f.oneOf('pending', ['start', 'stop', 'restart']),
    ...f.optionalPart('begins', (begins) => ({
      hash: begins.text('hash'),
      restarts: begins.count('restarts'),
      ...begins.optionalTexts('after'),
      ...begins.optionalCounts('credentialRevision', 'providedRevision', 'stops'),
    })),
    wasStarted: f.flag('wasStarted'),
    jobResult: f.textOrNull('jobResult'),
    ...f.optionalPart('note', readNote),
  }));
}

function readNote(f: JsonFields): InvocationNote {
  return {
    ...f.optionalPart('active', (active) => ({
      invocationId: active.text('invocationId'),
      since: active.amount('since'),
      ...active.optionalPart('mounted', () => active.texts('mounted')),
      ...active.optionalPart('destinations', () => active.texts('destinations')),
    })),
    ...f.optionalTexts('ended'),
    ...(f.has('upSince') && { upSince: f.amount('upSince') }),
    ...f.optionalPart('takenDown', (down) => ({
      by: down.listOfTexts('by'),
      revision: down.count('revision'),
      ...down.marks('isRetry'),
    })),
    ...f.optionalPart('crash', parseCrashRecord),
    ...f.optionalPart('check', (check) => ({
      invocationId: check.text('invocationId'),
      key: check.text('key'),
      state: parseCheckState(check.object('state')),
      since: check.amount('since'),
      holdMs: check.amount('holdMs'),
    })),
  };
}
