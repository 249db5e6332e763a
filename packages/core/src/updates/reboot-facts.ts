import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Machine } from '../model/machine.ts';
import type { RebootTask } from '../model/maintenance.ts';
import { defaultUpdateGroup, updateGroupMetadataKey } from '../model/update.ts';

type Records = Pick<ClusterSnapshot, 'settings' | 'updateGroups'>;

/** The fields of a reboot task that are copied from the machine's record. */
export function machineRebootInfo(records: Records, machine: Machine) {
  const { etcdMembers, version, kernel, rebootNeed, nextVersion } = machine.system ?? {};
  const group = updateGroupOf(records, machine);
  const key = records.updateGroups.get(group)?.zone;
  const zone = key === undefined ? undefined : valueOf(records, machine, key);
  return {
    bootId: machine.bootId,
    hostname: machine.hostname,
    group,
    ...(zone === undefined ? {} : { zone }),
    ...(etcdMembers === undefined ? {} : { etcdMembers }),
    ...(version === undefined ? {} : { version }),
    ...(kernel === undefined ? {} : { kernel }),
    ...(rebootNeed === 'yes' ? { wasNeeded: true } : {}),
    ...(rebootNeed === 'yes' && nextVersion !== undefined ? { nextVersion } : {}),
  } satisfies Partial<RebootTask>;
}

export function updateGroupOf(records: Records, machine: Machine): string {
  return valueOf(records, machine, updateGroupMetadataKey) ?? defaultUpdateGroup;
}

function valueOf({ settings }: Records, machine: Machine, key: string): string | undefined {
  const sources = [settings.get(machine.id)?.metadata ?? {}, machine.metadata];
  return sources.find((each) => Object.hasOwn(each, key))?.[key] ?? undefined;
}
