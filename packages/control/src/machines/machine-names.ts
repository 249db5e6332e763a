import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Identity } from '@muster/core/model/access';
import { withTimeout } from '@muster/core/runtime/timeout';
import type { MachineNamesBody } from '@muster/protocol/bodies';
import type { ControlContext } from '../common/context.ts';
import { isMachineAbsent, renderAbsentMachines } from '../render/absent-machines.ts';

/** Records that are in memory are returned at once, so a longer wait means that they are not. */
const cacheWaitMs = 500;

/** Returns the last known names if etcd has no leader and its records cannot be read. Else null. */
export async function machineNamesWithoutEtcd(
  context: ControlContext,
): Promise<MachineNamesBody | null> {
  const known = (await context.machinesInOutage?.()) ?? [];
  if (known.length === 0) return null;
  const view = await withTimeout(
    context.units.clusterForDisplay(),
    cacheWaitMs,
    context.clock,
  ).catch(() => null);
  if (view !== null) return null;
  const machines = known.map(({ id, names }) => ({ id, names, state: 'absent' as const }));
  return { revision: 0, machines: machines.sort((a, b) => (a.id < b.id ? -1 : 1)) };
}

/**
 * Collects every host name and address that any record has of a machine. An absent machine has no
 * record of its own, and a certificate keeps the host name with which the machine has joined.
 */
export function renderMachineNames(
  snapshot: ClusterSnapshot,
  holders: Iterable<Identity>,
): MachineNamesBody {
  const names = new Map<string, Set<string>>();
  const hostnames = new Map<string, string>();
  const add = (id: string, hostname?: string | null, address?: string | null): void => {
    if (hostname != null && !hostnames.has(id)) hostnames.set(id, hostname);
    const known = names.getOrInsertComputed(id, () => new Set());
    for (const name of [hostname, address]) if (name != null) known.add(name);
  };
  for (const { id, hostname, address } of snapshot.machines.values()) add(id, hostname, address);
  for (const { id } of renderAbsentMachines(snapshot)) add(id);
  for (const id of snapshot.settings.keys()) add(id);
  for (const { machine, hostname } of snapshot.pins.values()) add(machine, hostname);
  for (const [id, { task }] of snapshot.maintenance) {
    add(id, task?.type === 'reboot' ? task.hostname : null);
  }
  for (const byMachine of snapshot.addresses.values()) {
    for (const { machine, hostname, ip } of byMachine.values()) add(machine, hostname, ip);
  }
  const members = new Set(names.keys());
  // A server without an agent is never present, so a server's certificate does not make it down.
  const agents = new Set(renderAbsentMachines(snapshot).map(({ id }) => id));
  for (const { machine } of snapshot.pins.values()) agents.add(machine);
  for (const [id, fate] of snapshot.gone ?? []) if (fate === 'missed') agents.add(id);
  for (const { name, role, hostname, address, revoked } of holders) {
    if (revoked !== undefined) agents.delete(name);
    else if (role === 'worker') agents.add(name);
    if (hostname === null) continue;
    add(name, hostname, address);
    if (revoked === undefined) members.add(name);
  }
  for (const [id, hostname] of snapshot.hostnames ?? []) add(id, hostname);
  const machines = [...names].map(([id, known]) => {
    const stateIfAbsent = members.has(id) ? 'absent' : 'former';
    const state = isMachineAbsent(snapshot, id) ? stateIfAbsent : 'present';
    const hostname =
      (state === 'present' ? undefined : snapshot.hostnames?.get(id)) ?? hostnames.get(id);
    const named = hostname === undefined ? {} : { hostname };
    const down = state !== 'present' && agents.has(id) ? ({ isDown: true } as const) : {};
    return { id, state, ...down, ...named, names: [...known] } as const;
  });
  return { revision: snapshot.revision, machines: machines.sort((a, b) => (a.id < b.id ? -1 : 1)) };
}
