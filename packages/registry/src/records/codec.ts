import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import { assignmentRoles } from '@muster/core/model/assignment';
import type { Assignment, Placement } from '@muster/core/model/assignment';
import type { UncheckedStart } from '@muster/core/model/backup-group';
import type { Brake, Leader } from '@muster/core/model/cluster';
import { policySettingEntries, policySettings } from '@muster/core/model/cluster-settings';
import type { Policy, PolicySetting } from '@muster/core/model/cluster-settings';
import type { FirewallSettings } from '@muster/core/model/firewall';
import type {
  Capacity,
  MachineLoss,
  BackupFault,
  ExistingDiskImage,
  LowDataDisk,
  OverridingDropIn,
  Machine,
  OperatorMetadata,
} from '@muster/core/model/machine';
import { recordVersion } from '@muster/core/model/releases';
import type { UfwClosedPort } from '@muster/core/model/ufw';
import { desiredStates } from '@muster/core/model/unit';
import type { MachineRestartCounters, Revision, Unit } from '@muster/core/model/unit';
import { rebootNeedValues } from '@muster/core/model/update';
import type { MachineOsStatus } from '@muster/core/model/update';
import { readMachineNotes } from '@muster/core/recovery/machine-notes';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields, ParseResult } from '@muster/core/text/json-fields';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import type { StoredKey } from '../store/store.ts';
import {
  encodeDesiredState,
  isOnceRecord,
  isRecordWithBundles,
  readDesiredState,
  readOnceJobRun,
} from './run-codec.ts';
import { tunnelReportFields } from './encryption-codec.ts';
import * as field from './fields.ts';
import { readPackageReport } from './package-codec.ts';
import { namedCodec, pickFields, singletonCodec } from './table-codec.ts';

/*
 * Encodes and parses the JSON values of records, which omit what the key and its revisions say.
 * Unknown fields are ignored, because later versions may write them.
 */

/** Stored under `cluster`. Writes compare `createRevision`, so they fail in another store. */
export interface ClusterIdRecord {
  readonly id: string;
  readonly format: number;
  readonly createRevision: Revision;
}

/** A machine's presence record, with the token that only this package uses. */
export interface PresenceRecord {
  readonly machine: Machine;
  /** Identifies the musterd process that wrote the record. */
  readonly token: string;
}

const hash = /^[0-9a-f]{40}$/;
const hashWords = 'a SHA-1 in hex';
const assignedStates = ['loaded', 'launched'] as const;

export function encodeClusterIdRecord(id: string, format: number): string {
  return JSON.stringify({ id, format });
}

export function parseClusterIdRecord(stored: StoredKey): ParseResult<ClusterIdRecord> {
  return parseRecord(stored.value, (f) => ({
    id: f.matching('id', /./, 'an id'),
    format: f.count('format'),
    createRevision: stored.createRevision,
  }));
}

/** Encodes a unit. The nonce lets the writer recognize its own write if the response was lost. */
export function encodeUnit(
  set: NonNullable<UnitWrite['set']>,
  nonce: string,
  name = 'job.service',
): string {
  const { hash: fileHash, desiredState, restarts, perMachine, rolling, project, origin } = set;
  // Only services can have `Once=` and `Files=`, so any service name will do for parsing them.
  const { isOnce, bundles } = unitFactsOf('job.service', set.file);
  const hasRouting = unitFactsOf(name, set.file).routing.hasRouting === true;
  const hasTrees = bundles.length > 0;
  return JSON.stringify({
    hash: fileHash,
    desiredState: encodeDesiredState(desiredState, { isOnce, hasTrees, hasRouting }),
    restarts,
    rerun: set.rerun,
    perMachine,
    rolling,
    project,
    origin,
    nonce,
  });
}

export function parseUnit(name: string, stored: StoredKey): ParseResult<Unit> {
  return parseRecord(stored.value, (f) => ({
    name,
    hash: f.matching('hash', hash, hashWords),
    desiredState: readDesiredState(f, desiredStates),
    restarts: f.count('restarts'),
    origin: field.readOrigin(f.object('origin')),
    createRevision: stored.createRevision,
    modRevision: stored.modRevision,
    ...f.optionalCounts('rerun'),
    ...f.optionalPart('perMachine', (all) => Object.fromEntries(all.each(readMachineCounts))),
    ...f.optionalPart('rolling', (rolling) => ({
      id: rolling.text('id'),
      ...rolling.marks('isFileOnly'),
    })),
    ...f.optionalPart('project', (p) => ({ name: p.text('name'), revision: p.count('revision') })),
  }));
}

function readMachineCounts(f: JsonFields): MachineRestartCounters {
  return { restarts: f.count('restarts'), starts: f.count('starts') };
}

export function encodeAssignment(a: Omit<Assignment, 'modRevision'>, nonce: string): string {
  const { desiredState, restarts, starts, incarnation, role, onPartition, isLeaving } = a;
  return JSON.stringify({
    hash: a.hash,
    desiredState: encodeDesiredState(desiredState, {
      isOnce: a.run !== undefined,
      hasTrees: a.hasTrees === true,
    }),
    restarts,
    starts,
    credentialRevision: a.credentialRevision,
    restartOf: a.restartOf,
    incarnation,
    role,
    onPartition,
    isLeaving,
    isPaused: a.isPaused,
    wasUp: a.wasUp,
    isUpdate: a.isUpdate,
    isDisabled: a.isDisabled,
    volumeCheck: a.volumeCheck,
    stamp: a.stamp,
    catchUp: a.catchUp,
    needsLease: a.needsLease,
    backup: a.backup,
    directories: a.directories,
    run: a.run ?? undefined,
    reason: a.reason,
    at: a.at,
    nonce,
  });
}

export function parseAssignment(
  at: { readonly machine: string; readonly unit: string },
  stored: StoredKey,
): ParseResult<Assignment> {
  return parseRecord(stored.value, (f) => {
    const starts = f.optionalCount('starts');
    const credentialRevision = f.optionalCount('credentialRevision');
    const directories = field.optional(field.texts)(f, 'directories');
    const volumeCheck = f.optionalText('volumeCheck');
    return {
      unit: at.unit,
      machine: at.machine,
      hash: f.matching('hash', hash, hashWords),
      desiredState: readDesiredState(f, assignedStates),
      restarts: f.count('restarts'),
      incarnation: f.count('incarnation'),
      role: f.oneOf('role', assignmentRoles),
      reason: f.text('reason'),
      createRevision: stored.createRevision,
      modRevision: stored.modRevision,
      ...(starts === undefined ? {} : { starts }),
      ...(credentialRevision === undefined ? {} : { credentialRevision }),
      // An unknown value from a later version is treated as absent.
      ...(f.optionalText('onPartition') === 'stop' ? { onPartition: 'stop' } : {}),
      ...f.marks('isLeaving', 'isPaused', 'needsLease', 'isUpdate', 'isDisabled'),
      ...f.optionalTexts('restartOf'),
      ...f.optionalCounts('stamp'),
      ...f.optionalPart('catchUp', (part) => ({
        since: part.count('since'),
        ...part.optionalCounts('limitMs'),
      })),
      ...f.optionalPart('backup', (group) => ({
        unit: group.text('unit'),
        project: group.text('project'),
        paths: field.texts(group, 'paths'),
        ...group.marks('isConfined'),
      })),
      ...(directories === undefined ? {} : { directories }),
      ...(f.isMarked('wasUp') ? { wasUp: true } : {}),
      ...(volumeCheck === 'all' || volumeCheck === 'added' ? { volumeCheck } : {}),
      ...(isRecordWithBundles(f) ? { hasTrees: true } : {}),
      ...(isOnceRecord(f) ? { run: null, ...f.optionalPart('run', readOnceJobRun) } : {}),
      ...field.readTimestampField(f),
    };
  });
}

export const { encode: encodePlacement, parse: parsePlacement } = namedCodec<Placement, 'unit'>(
  'unit',
  {
    machines: field.objects({ machine: field.text, role: field.oneOf(assignmentRoles) }),
    failures: field.optional(
      field.object({ attempts: field.count, machines: field.texts, unitRevision: field.count }),
    ),
    hash: field.optional(field.text),
    left: field.optional(
      field.objects({
        machine: field.text,
        at: field.optional(field.count),
        data: field.optional(
          field.object({ paths: field.texts, hostname: field.optional(field.text) }),
        ),
      }),
    ),
  },
);

const capacityFields: field.FieldReaderTable<Capacity> = {
  cpus: field.amount,
  memoryBytes: field.amount,
  diskBytes: field.optional(field.count),
  tasks: field.optional(field.count),
  cpuList: field.optional(field.text),
  reserved: field.optional(
    field.object({ cpus: field.amount, memoryBytes: field.amount, diskBytes: field.amount }),
  ),
};

const systemFields: field.FieldReaderTable<MachineOsStatus> = {
  // An unknown value from a later version is read as `unknown`.
  rebootNeed: (f, name) => rebootNeedValues.find((word) => word === f.text(name)) ?? 'unknown',
  since: field.optional(field.count),
  version: field.optional(field.text),
  kernel: field.optional(field.text),
  source: field.optional(field.text),
  nextVersion: field.optional(field.text),
  staysUp: field.optional(field.text),
  builds: field.optional(field.texts),
  etcdMembers: field.optional(field.texts),
  failedUnits: field.optional(field.texts),
  outdated: field.optional(
    field.object({
      units: field.objects({ name: field.text, file: field.text }),
      omitted: field.count,
      error: field.optional(field.text),
    }),
  ),
  otherRebooters: field.optional(field.texts),
  oldDatabases: field.optional(
    field.objects({ unit: field.text, version: field.text, current: field.text }),
  ),
  goesDown: field.trueOrAbsent,
  hasApt: field.trueOrAbsent,
  packages: field.optional(readPackageReport),
};

const machineFields: field.FieldReaderTable<Omit<Machine, 'id' | 'modRevision'>> = {
  bootId: field.text,
  hostname: field.text,
  address: field.nullable(field.text),
  apiUrl: field.nullable(field.text),
  metadata: (f, name) => f.texts(name),
  capacity: field.object(capacityFields),
  version: field.text,
  recordVersion: field.optional(field.count),
  awaySince: field.nullable(field.count),
  isShuttingDown: field.trueOrAbsent,
  isRetiring: field.trueOrAbsent,
  system: field.optional(field.object(systemFields)),
  architecture: field.optional(field.text),
  lacksRoomForTrees: field.trueOrAbsent,
  podman: field.optional(field.text),
  haproxy: field.optional(field.text),
  cannotConfine: field.trueOrAbsent,
  lacksPortFilter: field.trueOrAbsent,
  isolationProblem: field.optional(field.text),
  addresses: field.optional(field.texts),
  hasFirewall: field.trueOrAbsent,
  closesEtcd: field.optional(field.flag),
  firewallProblem: field.optional(field.text),
  tunnel: field.optional(field.object(tunnelReportFields)),
  ufwClosedPorts: field.optional(
    field.objects<UfwClosedPort>({ port: field.count, exceptFrom: field.texts }),
  ),
  ufwDropsContainers: field.trueOrAbsent,
  hasPlainIptables: field.trueOrAbsent,
  hostsProblem: field.optional(field.text),
  diskProblem: field.optional(field.text),
  isBelowDiskReserve: field.trueOrAbsent,
  largestDiskPart: field.optional(field.text),
  lowDataDisks: field.optional(
    field.objects<LowDataDisk>({ path: field.text, lacks: field.text, units: field.texts }),
  ),
  overridingDropIns: field.optional(
    field.objects<OverridingDropIn>({ unit: field.text, path: field.text, settings: field.texts }),
  ),
  backupFaults: field.optional(
    field.objects<BackupFault>({
      unit: field.text,
      code: field.text,
      reason: field.optional(field.text),
    }),
  ),
  diskImages: field.optional(
    field.objects<ExistingDiskImage>({
      path: field.text,
      bytes: field.count,
      growthError: field.optional(field.text),
    }),
  ),
  uncheckedStarts: field.optional(
    field.objects<UncheckedStart>({ unit: field.text, hasSnapshots: field.trueOrAbsent }),
  ),
  lostAddress: field.optional(field.text),
  clockSkew: field.optional(
    field.object({ leader: field.text, ms: field.count, isBehind: field.trueOrAbsent }),
  ),
  notes: field.optional(field.objectWith(readMachineNotes)),
  at: field.optional(field.count),
};
const readMachine = field.tableReader(machineFields);

export function encodePresence(machine: Omit<Machine, 'modRevision'>, token: string): string {
  const versioned = { ...machine, recordVersion: machine.recordVersion ?? recordVersion };
  return JSON.stringify({ ...pickFields(machineFields, versioned), token });
}

export function parsePresence(
  id: string,
  { value, modRevision }: StoredKey,
): ParseResult<PresenceRecord> {
  return parseRecord(value, (f) => ({
    machine: { id, ...readMachine(f), modRevision },
    token: f.text('token'),
  }));
}

export function parseMachine(id: string, stored: StoredKey): ParseResult<Machine> {
  const parsed = parsePresence(id, stored);
  return parsed.type === 'malformed' ? parsed : { type: 'parsed', record: parsed.record.machine };
}

export const { encode: encodeSettings, parse: parseSettings } = namedCodec<
  OperatorMetadata,
  'machine'
>('machine', {
  metadata: (f, name) => f.textsOrNulls(name),
  origin: field.optional(field.origin),
});

export const { encode: encodeBrake, parse: parseBrake } = singletonCodec<Brake>({
  isOn: field.flag,
  machines: field.texts,
  reason: field.text,
  at: field.count,
});

/** An unknown value from a later version is treated as absent, and so is the default. */
function settingReader(setting: PolicySetting): field.Reader<unknown> {
  if ('item' in setting) return field.optional(field.texts);
  const stored = setting.values.filter((value) => value !== setting.default);
  return (f, name) => stored.find((value) => value === f.optionalText(name));
}

const settingReaders = policySettingEntries.map(([name, each]) => [name, settingReader(each)]);

export const { encode: encodePolicy, parse: parsePolicy } = singletonCodec<Policy>({
  ...Object.fromEntries(settingReaders),
  placement: field.oneOf(policySettings.placement.values),
  origin: field.origin,
});

export const { encode: encodeLoss, parse: parseLoss } = namedCodec<MachineLoss, 'machine'>(
  'machine',
  {
    isForgotten: field.flag,
    hasShutDown: field.trueOrAbsent,
    origin: field.origin,
  },
);

export const { encode: encodeFirewall, parse: parseFirewall } = singletonCodec<FirewallSettings>({
  isOn: field.optional(field.flag),
  allow: field.texts,
  closesEtcd: field.optional(field.flag),
  origin: field.origin,
});

const leaderFields: field.FieldReaderTable<Omit<Leader, 'createRevision'>> = {
  machine: field.text,
  apiUrl: field.nullable(field.text),
  recordVersion: field.optional(field.count),
  at: field.optional(field.count),
  isCompactionRefused: field.trueOrAbsent,
};
const readLeader = field.tableReader(leaderFields);

export function encodeLeader(
  leader: Omit<Leader, 'createRevision' | 'recordVersion'>,
  nonce: string,
): string {
  return JSON.stringify({ ...pickFields(leaderFields, { ...leader, recordVersion }), nonce });
}

export function parseLeader({ value, createRevision }: StoredKey): ParseResult<Leader> {
  return parseRecord(value, (f) => ({ ...readLeader(f), createRevision }));
}
