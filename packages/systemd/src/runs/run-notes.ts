import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecResult } from '@muster/core/interfaces/exec';
import { parseProcessExit } from '@muster/core/model/exit-status';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields } from '@muster/core/text/json-fields';
import { replaceFile } from '../files/replace-file.ts';

const stopReasons = ['request', 'timeout', 'hangup'] as const;
export type ExecStopReason = (typeof stopReasons)[number];

/** The saved state of a `musterctl run`, for the next musterd. Times are ms on the boot clock. */
export interface SavedExecState {
  /** The unit that the request has named. */
  readonly unit: string;
  /** The service in which the command runs. */
  readonly service: string;
  readonly kind: 'attached' | 'nohup' | 'job';
  readonly credentials: readonly string[];
  /** The confined project that the unit belongs to, if any. */
  readonly project?: string;
  readonly deadline?: number;
  /** A job's invocation id before this run, or '' if the run has joined a running job. */
  readonly before?: string;
  /** Whether the job was already running. The deadline then ends the wait, but not the job. */
  readonly isJoined?: boolean;
  readonly invocation?: string;
  readonly stopped?: ExecStopReason;
  readonly result?: ExecResult;
  /** When the run's units and sockets were removed, leaving only this note. */
  readonly clearedAt?: number;
}

export function saveExecState(directory: string, note: SavedExecState): void {
  const path = join(directory, 'note');
  replaceFile(path, JSON.stringify(note), { temporary: `${path}.new`, mode: 0o600 });
}

/** Reads a run's note. Null means that nothing was started. @throws if it cannot be read */
export function readSavedExecState(directory: string): SavedExecState | null {
  const path = join(directory, 'note');
  if (!existsSync(path)) return null;
  const parsed = parseRecord(readFileSync(path, 'utf8'), (f): SavedExecState => ({
    unit: f.text('unit'),
    service: f.text('service'),
    kind: f.oneOf('kind', ['attached', 'nohup', 'job'] as const),
    credentials: f.listOfTexts('credentials'),
    ...f.optionalCounts('deadline', 'clearedAt'),
    ...f.marks('isJoined'),
    ...f.optionalTexts('before', 'invocation', 'project'),
    ...readStop(f),
    ...f.optionalPart('result', readResult),
  }));
  if (parsed.type === 'malformed') throw new Error(`${path}: ${parsed.problem}`);
  return parsed.record;
}

function readStop(f: JsonFields): Pick<SavedExecState, 'stopped'> {
  return f.optionalText('stopped') ? { stopped: f.oneOf('stopped', stopReasons) } : {};
}

function readResult(f: JsonFields): ExecResult {
  const type = f.oneOf('type', ['exited', 'not-started', 'unknown'] as const);
  if (type !== 'exited') return { type, reason: f.text('reason') };
  return { type, exit: parseProcessExit(f.object('exit')), ...readStop(f) };
}
