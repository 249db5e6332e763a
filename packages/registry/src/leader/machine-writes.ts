import type { MachineLoss, RebootTaskWrite } from '@muster/core';
import { removalWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { encodeMaintenance } from '../records/maintenance-codec.ts';
import { newNonce } from '../store/nonce.ts';
import { put, remove } from '../store/store.ts';

export function rebootTaskWrite(
  keys: EtcdKeyBuilder,
  { record, machineRevision, group, lastCordon }: RebootTaskWrite,
): ConditionalWrite {
  const key = keys.maintenance(record.machine);
  const nonce = newNonce();
  const isEmpty = (record.cordon ?? record.task ?? record.futileReboots) === undefined;
  return {
    expect: new Map([
      [key, record.modRevision],
      [keys.machine(record.machine), machineRevision],
      [keys.updates(group.name), group.modRevision],
      [keys.lastCordon, lastCordon],
    ]),
    ops: [
      isEmpty ? remove(key) : put(key, encodeMaintenance(record, nonce)),
      put(keys.lastCordon, JSON.stringify({ nonce })),
    ],
    nonce,
  };
}

/**
 * Returns the writes that remove a machine's `MachineLoss` record. The settings of a forgotten machine are
 * removed with it, but only if the machine is still absent.
 */
export function removeMachineLossWrites(
  keys: EtcdKeyBuilder,
  { machine, isForgotten, modRevision }: MachineLoss,
): ConditionalWrite[] {
  const end = removalWrite(keys.loss(machine), modRevision);
  if (!isForgotten) return [end];
  const whole: ConditionalWrite = {
    expect: new Map([...end.expect, [keys.machine(machine), 0]]),
    ops: [...end.ops, remove(keys.settings(machine)), remove(keys.maintenance(machine))],
    nonce: null,
  };
  return [whole, end];
}
