import { drainStates, parseRecord, rebootStates } from '@muster/core';
import type { Fields, MachineTask, Maintenance, Parsed } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { readOrigin } from './codec.ts';

/** @param nonce - as for `encodeUnit` */
export function encodeMaintenance(
  { cordon, task, accepted, futileReboots }: Omit<Maintenance, 'machine' | 'modRevision'>,
  nonce: string,
): string {
  const times = futileReboots && { at: futileReboots };
  return JSON.stringify({ cordon, task, accepted, futileReboots: times, nonce });
}

export function parseMaintenance(machine: string, stored: StoredKey): Parsed<Maintenance> {
  return parseRecord(stored.value, (f) => ({
    machine,
    ...f.optionalPart('cordon', (c) => ({
      origin: readOrigin(c.object('origin')),
      ...c.optionalTexts('reason'),
    })),
    ...f.optionalPart('task', readTask),
    ...f.optionalPart('accepted', (a) => ({
      bootId: a.text('bootId'),
      ...a.optionalTexts('nextVersion'),
    })),
    ...readFutileReboots(f),
    modRevision: stored.modRevision,
  }));
}

function readFutileReboots(f: Fields): Pick<Maintenance, 'futileReboots'> {
  const times = f.optionalObject('futileReboots')?.listOfCounts('at');
  return times === undefined ? {} : { futileReboots: times };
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
  return {
    type,
    state: f.oneOf('state', rebootStates),
    ...common,
    bootId: f.text('bootId'),
    group: f.text('group'),
    ...f.marks('isUpdate', 'isRepeated', 'wasNeeded', 'pausesJobs', 'isLooping'),
    ...f.optionalTexts(
      'hostname',
      'zone',
      'version',
      'kernel',
      'nextVersion',
      'problem',
      'ailment',
    ),
    ...f.optionalLists('etcdMembers', 'failedBefore'),
    ...f.optionalPart('window', (w) => ({ start: w.count('start'), end: w.count('end') })),
  };
}
