import type { Machine } from '@muster/core/model/machine';
import { allocatableOf } from '@muster/core/options/capacity';
import { formatBytes } from '@muster/core/text/quantities';
import type { EventContent, MachineEventFields } from '@muster/protocol/schemas/event';
import { recordTransition, shortMachineId } from '@muster/protocol/schemas/transition';
import { describeRole } from '@muster/trust/tokens';
import type { RecordChangeOf } from './event-parts.ts';

/** Returns null when the machine has only registered again, without a change that events report. */
export function machinePresenceEvent(change: RecordChangeOf<'machine'>): EventContent | null {
  const { machine, before, after } = change;
  const details = recordTransition(change, machineFacts);
  const common = { machine, details };
  if (after === null) {
    const reason = leftReason(before);
    const text = `machine ${describeMachine(machine, before)} is gone: ${reason}`;
    return { ...common, type: 'machine-left', reason, text };
  }
  const name = describeMachine(machine, after);
  const time = after.at ?? null;
  if (before === null) {
    return { ...common, type: 'machine-joined', time, text: `machine ${name} joined` };
  }
  const isAway = after.awaySince !== null;
  if (isAway && before.awaySince === null) {
    const text =
      after.isShuttingDown === true
        ? `machine ${name} shuts down: its units end and are placed elsewhere`
        : `musterd on machine ${name} was stopped, its units run on`;
    return { ...common, type: 'machine-away', time: after.awaySince, text };
  }
  const changes = changedFacts(before, after);
  if (!isAway && before.awaySince !== null) {
    const text = [`musterd on machine ${name} is back`, ...changes].join(', ');
    return { ...common, type: 'machine-back', time, text };
  }
  if (changes.length === 0) return null;
  const text = `machine ${name}: ${changes.join(', ')}`;
  return { ...common, type: 'machine-changed', time, text };
}

function leftReason(before: Machine | null): string {
  if (before?.isShuttingDown === true) return 'it was shut down';
  return before?.awaySince == null ? 'its lease ended' : 'its musterd was away for too long';
}

function machineFacts(machine: Machine): MachineEventFields {
  const { hostname, address, apiUrl, metadata, capacity, version, bootId, awaySince } = machine;
  const facts = { hostname, address, apiUrl, metadata, capacity, version, bootId, awaySince };
  return machine.isShuttingDown === true ? { ...facts, isShuttingDown: true } : facts;
}

function describeMachine(id: string, machine: Machine | null): string {
  if (machine === null) return shortMachineId(id);
  const { hostname, address } = machine;
  return `${shortMachineId(id)} (${address === null ? hostname : `${hostname}, ${address}`})`;
}

function changedFacts(before: Machine, after: Machine): string[] {
  const ifChanged = (name: string, now: string | null, then: string | null): string[] =>
    now === then ? [] : [`${name} ${now ?? 'none'} (was ${then ?? 'none'})`];
  return [
    ...(before.bootId === after.bootId ? [] : ['it has rebooted']),
    ...ifChanged('host name', after.hostname, before.hostname),
    ...ifChanged('address', after.address, before.address),
    ...ifChanged('API', after.apiUrl, before.apiUrl),
    ...ifChanged('version', after.version, before.version),
    ...(after.isRetiring === true && before.isRetiring !== true
      ? ['it takes no new units, and its units are moved away']
      : []),
    ...ifChanged('CPUs', String(after.capacity.cpus), String(before.capacity.cpus)),
    ...ifChanged('memory', describeMemory(after), describeMemory(before)),
    ...ifChanged('for units', describeAllocatable(after), describeAllocatable(before)),
    ...metadataPhrases(before.metadata, after.metadata),
  ];
}

function describeMemory({ capacity }: Machine): string {
  return `${Math.round(capacity.memoryBytes / 1024 ** 2)} MiB`;
}

function describeAllocatable({ capacity }: Machine): string {
  const { memory, cpu, disk, tasks } = allocatableOf(capacity);
  const diskText = disk === Infinity ? '' : `, ${formatBytes(disk)} of disk`;
  const tasksText = tasks === Infinity ? '' : `, ${tasks} tasks`;
  return `${cpu / 1000} CPUs, ${formatBytes(memory)} of memory${diskText}${tasksText}`;
}

type Metadata = Readonly<Record<string, string | null>>;

/** Returns null when the metadata is still the same. */
export function machineMetadataEvent(change: RecordChangeOf<'settings'>): EventContent | null {
  const { machine, before, after } = change;
  const phrases = metadataPhrases(before?.metadata ?? {}, after?.metadata ?? {});
  if (phrases.length === 0) return null;
  const { by = null, at: time = null } = after?.origin ?? {};
  const whose = by === null ? '' : `, by ${by}`;
  const text = `metadata of machine ${shortMachineId(machine)}: ${phrases.join(', ')}${whose}`;
  const details = recordTransition(change, ({ metadata }) => metadata);
  return { type: 'metadata-changed', time, machine, by, text, details };
}

/**
 * Describes each changed key. "removed" means that an operator hides a key of the machine's
 * configuration, and "no longer set" that the record no longer has the key.
 */
function metadataPhrases(before: Metadata, after: Metadata): string[] {
  const keys = [...new Set([...Object.keys(before), ...Object.keys(after)])].sort();
  return keys.flatMap((key) => {
    const then = before[key];
    const now = after[key];
    if (now === then) return [];
    if (now === undefined) return [`${key} no longer set`];
    if (now === null) return [`${key} removed`];
    return [then == null ? `${key}=${now}` : `${key}=${now} (was ${then})`];
  });
}

/**
 * The record of the leader is created by an election and deleted when the leader stops or loses its
 * lease. It never changes in between.
 */
export function leaderEvent({ before, after }: RecordChangeOf<'leader'>): EventContent | null {
  const leader = after ?? before;
  if (leader === null || (before !== null && after !== null)) return null;
  const { machine, apiUrl } = leader;
  const isElected = after !== null;
  return {
    type: isElected ? 'leader-elected' : 'leader-lost',
    time: isElected ? (leader.at ?? null) : null,
    machine,
    text: `machine ${shortMachineId(machine)} ${isElected ? 'leads' : 'no longer leads'}`,
    details: { apiUrl },
  };
}

export function certificateEvent({ after }: RecordChangeOf<'holder'>): EventContent | null {
  if (after === null) return null;
  const { name, role, hostname, token, revoked } = after;
  const { by, at: time = null } = revoked ?? after.origin;
  const machine = hostname === null ? null : name;
  const common = { time, machine, by, details: { name, role, token } };
  const holder = `${hostname ?? name} (${describeRole(after)})`;
  if (revoked !== undefined) {
    const text = `${by} has revoked the certificates of ${holder}`;
    return { ...common, type: 'certificate-revoked', text };
  }
  const text = `${holder} got a new certificate${token === null ? '' : ` with token ${token}`}`;
  return { ...common, type: 'certificate-issued', text };
}
