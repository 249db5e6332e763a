import { drainStates, rebootStates } from '@muster/core/model/maintenance';
import type {
  DrainTask,
  MaintenanceTask,
  Maintenance,
  RebootTask,
} from '@muster/core/model/maintenance';
import type { UpdateGroup } from '@muster/core/model/update';
import type { EtcdMaintenanceLock } from '@muster/core/recovery/server-health';
import type { JsonFields } from '@muster/core/text/json-fields';
import * as field from './fields.ts';
import { namedCodec, pickFields, singletonCodec } from './table-codec.ts';

const taskFields: field.FieldReaderTable<Omit<DrainTask, 'type' | 'state'>> = {
  origin: field.origin,
  isForced: field.trueOrAbsent,
  since: field.count,
  units: field.count,
  failed: field.optional((f, name) => f.texts(name)),
};

const readDrain = field.tableReader<DrainTask>({
  type: () => 'drain',
  state: field.oneOf(drainStates),
  ...taskFields,
});

const readReboot = field.tableReader<RebootTask>({
  type: () => 'reboot',
  state: field.oneOf(rebootStates),
  ...taskFields,
  bootId: field.text,
  group: field.text,
  isUpdate: field.trueOrAbsent,
  isRepeated: field.trueOrAbsent,
  wasNeeded: field.trueOrAbsent,
  pausesJobs: field.trueOrAbsent,
  isLooping: field.trueOrAbsent,
  hostname: field.optional(field.text),
  zone: field.optional(field.text),
  version: field.optional(field.text),
  kernel: field.optional(field.text),
  nextVersion: field.optional(field.text),
  problem: field.optional(field.text),
  ailment: field.optional(field.text),
  etcdMembers: field.optional(field.texts),
  failedBefore: field.optional(field.texts),
  window: field.optional(field.object({ start: field.count, end: field.count })),
});

function readTask(f: JsonFields): MaintenanceTask {
  return f.oneOf('type', ['drain', 'reboot']) === 'drain' ? readDrain(f) : readReboot(f);
}

const maintenanceFields: field.FieldReaderTable<Omit<Maintenance, 'machine' | 'modRevision'>> = {
  cordon: field.optional(
    field.object({
      origin: field.origin,
      reason: field.optional(field.text),
      isDrained: field.trueOrAbsent,
    }),
  ),
  task: field.optional(field.objectWith(readTask)),
  accepted: field.optional(
    field.object({ bootId: field.text, nextVersion: field.optional(field.text) }),
  ),
  futileReboots: (f, name) => f.optionalObject(name)?.listOfCounts('at'),
};

export const { parse: parseMaintenance } = namedCodec<Maintenance, 'machine'>(
  'machine',
  maintenanceFields,
);

export function encodeMaintenance(
  record: Omit<Maintenance, 'machine' | 'modRevision'>,
  nonce: string,
): string {
  const futileReboots = record.futileReboots && { at: record.futileReboots };
  return JSON.stringify({ ...pickFields(maintenanceFields, { ...record, futileReboots }), nonce });
}

export const { encodeWithoutNonce: encodeServerTurn, parse: parseServerTurn } =
  singletonCodec<EtcdMaintenanceLock>({
    machine: field.text,
    work: field.oneOf(['restart', 'defragment']),
    isConfirmed: field.flag,
    problem: field.optional(field.text),
  });

const codec = namedCodec<UpdateGroup, 'name'>('name', {
  slots: field.count,
  zone: field.optional(field.text),
  window: field.optional(field.text),
  settleMs: field.count,
  paused: field.optional(field.origin),
  origin: field.origin,
});

export const { encode: encodeUpdateGroup, parse: parseUpdateGroup } = codec;
