import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import type { Identity } from '@muster/core/model/access';
import type { Machine } from '@muster/core/model/machine';
import type { RebootTask } from '@muster/core/model/maintenance';
import { unknownNextOsVersion, updateGroupMetadataKey } from '@muster/core/model/update';
import type { UpdateGroup } from '@muster/core/model/update';
import { updateGroupOf } from '@muster/core/updates/reboot-facts';
import { rebootWindowState } from '@muster/core/updates/window';
import type { OsUpdatesBody } from '@muster/protocol/bodies';
import { renderMachineNames } from '../machines/machine-names.ts';
import { renderDrainProgress } from '../render/drain.ts';
import { renderMachinePackages, renderPackageRollout } from './render-packages.ts';

type Row = OsUpdatesBody['machines'][number];

const stateByNeed = { yes: 'waiting', no: 'updated', unknown: 'unknown' } as const;

export function renderOsUpdates(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  now: Parameters<PlacementExplainer['reboots']>[1],
): OsUpdatesBody {
  const { revision, machines, maintenance, updateGroups, leader } = snapshot;
  const rows = new Map([...machines.values()].map((each) => [each.id, machineRow(snapshot, each)]));
  for (const { machine, task } of maintenance.values()) {
    if (task?.type !== 'reboot') continue;
    const isDraining = task.state === 'draining';
    const { moved = 0, of = 0 } = isDraining
      ? renderDrainProgress(snapshot, explainer, { machine, isForced: false })
      : {};
    rows.set(machine, { ...taskRow(machine, task, rows.get(machine)), moved, of });
  }
  const isAtRest = rows.values().every(({ state }) => state === 'updated' || state === 'unknown');
  for (const [id, { why }] of isAtRest ? [] : explainer.reboots(snapshot, now)) {
    const row = rows.get(id);
    if (row !== undefined)
      rows.set(id, { ...row, why: leader === null ? 'there is no leader' : why });
  }
  const keyOf = ({ group, hostname, machine }: Row): string =>
    `${group}\0${hostname ?? ''}\0${machine}`;
  // After install=off, a record without machines only keeps the settings.
  const rollouts = [...snapshot.packageUpdates.values()].filter(
    (each) => each.install !== undefined || each.canary !== undefined || each.machines.length > 0,
  );
  return {
    revision,
    groups: [...updateGroups.values()]
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .map((group) => renderUpdateGroup(group, now.at)),
    ...(rollouts.length > 0 && {
      packageRollouts: rollouts
        .sort((a, b) => (a.group < b.group ? -1 : 1))
        .map((updates) => renderPackageRollout(snapshot, updates)),
    }),
    machines: [...rows.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)),
  };
}

/** Lists the absent machines that have no row in `machines`. */
export function renderAbsentUpdateRows(
  snapshot: ClusterSnapshot,
  holders: Iterable<Identity>,
  { machines }: OsUpdatesBody,
): NonNullable<OsUpdatesBody['absent']> {
  const listed = new Set(machines.map(({ machine }) => machine));
  // An absent machine's configured metadata is gone, so its update group may be unknown.
  const [first = null, ...others] = new Set(machines.map(({ group }) => group));
  const onlyGroup = others.length === 0 ? first : null;
  return renderMachineNames(snapshot, holders).machines.flatMap(({ id, state, names }) => {
    if (state !== 'absent' || listed.has(id)) return [];
    const group = snapshot.settings.get(id)?.metadata[updateGroupMetadataKey] ?? onlyGroup;
    return { machine: id, hostname: names[0] ?? null, group };
  });
}

export function renderUpdateGroup(group: UpdateGroup, at: number): OsUpdatesBody['groups'][number] {
  const { name, slots, zone = null, window = null, settleMs, paused = null, origin } = group;
  const { isOpen, text } = rebootWindowState(group, at);
  return { name, slots, zone, window, settleMs, isOpen, windowState: text, paused, origin };
}

function machineRow(snapshot: ClusterSnapshot, machine: Machine): Row {
  const { id, hostname, bootId, system } = machine;
  const { rebootNeed = 'unknown', since = null, version = null, source = null } = system ?? {};
  const why = system === undefined ? 'its musterd does not manage reboots' : source;
  return {
    machine: id,
    hostname,
    bootId,
    group: updateGroupOf(snapshot, machine),
    task: snapshot.maintenance.get(id)?.task?.type ?? null,
    state: stateByNeed[rebootNeed],
    since,
    version,
    ...(system?.kernel === undefined ? {} : { kernel: system.kernel }),
    nextVersion: knownVersion(system?.nextVersion),
    moved: 0,
    of: 0,
    why: rebootNeed === 'unknown' ? why : null,
    problem: null,
    ...renderMachinePackages(snapshot, machine),
  };
}

/** @param present - undefined if the machine is absent */
function taskRow(
  machine: string,
  task: RebootTask,
  present: Row | undefined,
): Omit<Row, 'moved' | 'of'> {
  const { group, state, since, problem = null, ailment } = task;
  const {
    hostname = task.hostname ?? null,
    bootId = null,
    version = task.version ?? null,
    kernel = task.kernel,
  } = present ?? {};
  const nextVersion = task.nextVersion === version ? null : knownVersion(task.nextVersion);
  return {
    machine,
    hostname,
    bootId,
    group,
    task: 'reboot',
    state,
    since,
    version,
    ...(kernel === undefined ? {} : { kernel }),
    nextVersion,
    why: null,
    problem,
    ...(ailment === undefined ? {} : { ailment }),
    ...(present?.packages && { packages: present.packages }),
  };
}

function knownVersion(version = unknownNextOsVersion): string | null {
  return version === unknownNextOsVersion ? null : version;
}
