import type { RemovalAuditEntry } from '@muster/core/interfaces/history';
import { parseRecord } from '@muster/core/text/json-fields';
import type { ParseResult } from '@muster/core/text/json-fields';
import type { StoredKey } from '../store/store.ts';
import { readOrigin } from './fields.ts';

export function encodeAudit(entries: readonly RemovalAuditEntry[]): string {
  const destroyed = entries
    .filter((entry) => entry.type === 'destroyed')
    .map(({ unit, origin }) => ({ unit, ...origin }));
  const withdrawn = entries
    .filter((entry) => entry.type === 'withdrawn')
    .map(({ unit, machine, reason, at, fence }) => ({ unit, machine, reason, at, fence }));
  const runs = entries
    .filter((entry) => entry.type === 'run')
    .map(({ id, unit, machine, program, origin }) => ({ id, unit, machine, program, ...origin }));
  const expired = entries
    .filter((entry) => entry.type === 'expired')
    .map(({ project, number, origin }) => ({ project, number, ...origin }));
  const rare = { ...(runs.length > 0 && { runs }), ...(expired.length > 0 && { expired }) };
  return JSON.stringify({ destroyed, withdrawn, ...rare });
}

export function parseAudit(stored: StoredKey): ParseResult<readonly RemovalAuditEntry[]> {
  return parseRecord(stored.value, (f) => [
    ...f.objects('destroyed').map((entry): RemovalAuditEntry => {
      return { type: 'destroyed', unit: entry.text('unit'), origin: readOrigin(entry) };
    }),
    ...(f.has('runs') ? f.objects('runs') : []).map((entry): RemovalAuditEntry => ({
      type: 'run',
      id: entry.text('id'),
      unit: entry.text('unit'),
      machine: entry.text('machine'),
      program: entry.textOrNull('program'),
      origin: readOrigin(entry),
    })),
    ...(f.has('expired') ? f.objects('expired') : []).map((entry): RemovalAuditEntry => ({
      type: 'expired',
      project: entry.text('project'),
      number: entry.count('number'),
      origin: readOrigin(entry),
    })),
    ...f.objects('withdrawn').map((entry): RemovalAuditEntry => ({
      type: 'withdrawn',
      unit: entry.text('unit'),
      machine: entry.text('machine'),
      reason: entry.text('reason'),
      at: entry.count('at'),
      ...entry.optionalCounts('fence'),
    })),
  ]);
}
