import { drainStates, rebootStates } from '@muster/core';
import type { Cordon, MachineTask, Maintenance } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { readOrigin } from './codec.ts';
import { parseRecord } from './fields.ts';
import type { Fields, Parsed } from './fields.ts';

/** @param nonce - as for `encodeUnit` */
export function encodeMaintenance(
  { cordon, task, accepted }: Omit<Maintenance, 'machine' | 'modRevision'>,
  nonce: string,
): string {
  return JSON.stringify({ cordon, task, accepted, nonce });
}

export function parseMaintenance(machine: string, stored: StoredKey): Parsed<Maintenance> {
  return parseRecord(stored.value, (f) => {
    const cordon = f.optionalObject('cordon');
    const task = f.optionalObject('task');
    const accepted = f.optionalObject('accepted');
    return {
      machine,
      ...(cordon === undefined ? {} : { cordon: readCordon(cordon) }),
      ...(task === undefined ? {} : { task: readTask(task) }),
      ...(accepted === undefined
        ? {}
        : {
            accepted: { bootId: accepted.text('bootId'), ...accepted.optionalTexts('nextVersion') },
          }),
      modRevision: stored.modRevision,
    };
  });
}

function readCordon(f: Fields): Cordon {
  const reason = f.optionalText('reason');
  return { origin: readOrigin(f.object('origin')), ...(reason === undefined ? {} : { reason }) };
}

function readTask(f: Fields): MachineTask {
  const type = f.oneOf('type', ['drain', 'reboot']);
  const common = {
    origin: readOrigin(f.object('origin')),
    ...f.marks('isForced'),
    since: f.count('since'),
    units: f.count('units'),
    ...(f.optionalObject('failed') === undefined ? {} : { failed: f.texts('failed') }),
  };
  if (type === 'drain') return { type, state: f.oneOf('state', drainStates), ...common };
  const window = f.optionalObject('window');
  return {
    type,
    state: f.oneOf('state', rebootStates),
    ...common,
    bootId: f.text('bootId'),
    group: f.text('group'),
    ...f.marks('isUpdate', 'isRepeated', 'wasNeeded'),
    ...f.optionalTexts('hostname', 'zone', 'version', 'nextVersion', 'problem', 'ailment'),
    ...f.optionalLists('etcdMembers', 'failedBefore'),
    ...(window === undefined
      ? {}
      : { window: { start: window.count('start'), end: window.count('end') } }),
  };
}
