import type { Loss, TaskChange } from '@muster/core';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import type { Keys } from '../records/keys.ts';
import { encodeMaintenance } from '../records/maintenance-codec.ts';
import { newNonce } from '../store/nonce.ts';

export function taskChange(
  keys: Keys,
  { record, machineRevision, group, lastCordon }: TaskChange,
): ConditionalWrite {
  const key = keys.maintenance(record.machine);
  const nonce = newNonce();
  const isEmpty = record.cordon === undefined && record.task === undefined;
  return {
    expect: new Map([
      [key, record.modRevision],
      [keys.machine(record.machine), machineRevision],
      [keys.updates(group.name), group.modRevision],
      [keys.lastCordon, lastCordon],
    ]),
    ops: [
      isEmpty
        ? { type: 'delete', key }
        : { type: 'put', key, value: encodeMaintenance(record, nonce), lease: null },
      { type: 'put', key: keys.lastCordon, value: JSON.stringify({ nonce }), lease: null },
    ],
    nonce,
  };
}

/**
 * Ends a loss. The settings of a forgotten machine are removed with it, but only if the machine is
 * still absent.
 */
export function endOfLoss(
  keys: Keys,
  { machine, isForgotten, modRevision }: Loss,
): ConditionalWrite[] {
  const key = keys.loss(machine);
  const expect = new Map([[key, modRevision]]);
  const end: ConditionalWrite = { expect, ops: [{ type: 'delete', key }], nonce: null };
  if (!isForgotten) return [end];
  const whole: ConditionalWrite = {
    expect: new Map([...expect, [keys.machine(machine), 0]]),
    ops: [
      ...end.ops,
      { type: 'delete', key: keys.settings(machine) },
      { type: 'delete', key: keys.maintenance(machine) },
    ],
    nonce: null,
  };
  return [whole, end];
}
