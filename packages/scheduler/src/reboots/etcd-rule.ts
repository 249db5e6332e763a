import { serverInMaintenance } from '@muster/core/recovery/server-health';
import { findLeaseBoundUnit } from '@muster/core/status/maintenance-turn';
import type { Reboot, RebootContext } from './context.ts';

/** The blocker that is reported until the members of etcd have been probed. */
export const etcdMembersUnknownReason = 'it is not known yet which members of etcd answer';

/**
 * Returns why rebooting this machine now would endanger etcd. Null if it would not, or if the
 * cluster is too small ever to avoid that.
 * @param others - the other reboots in progress, in any group
 * @param leaving - units that the drain will move to other machines
 */
export function etcdRebootBlocker(
  context: RebootContext,
  { id, task }: Reboot,
  others: readonly Reboot[],
  leaving: ReadonlySet<string> = new Set(),
): string | null {
  const { snapshot } = context.model;
  const here = snapshot.machines.get(id)?.system?.etcdMembers;
  if (here === undefined) return 'it has not said yet whether a member of etcd runs there';
  if (here.length === 0) return null;
  const voters = context.members()?.filter(({ isLearner }) => !isLearner);
  if (voters === undefined) return etcdMembersUnknownReason;
  const holder = serverInMaintenance(snapshot.serverTurn);
  if (holder !== null) return `${holder} has the turn to maintain its member of etcd`;
  const rest = voters.filter((member) => !here.includes(member.id));
  if (rest.length === voters.length) return null;
  const rival = others.find(({ task: other }) => {
    // Two unhealthy machines may be rebooted again in turn, as long as their members respond.
    if (task.isRepeated === true && other.state === 'checking') return false;
    return rest.some((member) => other.etcdMembers?.includes(member.id) === true);
  });
  if (rival !== undefined) return `${rival.id} is being rebooted, and has a member of etcd too`;
  // A member still responds while its machine shuts down, because etcd stops last.
  for (const { id: other, system, isShuttingDown } of snapshot.machines.values()) {
    const goesDown = other !== id && (isShuttingDown === true || system?.goesDown === true);
    if (goesDown && system?.etcdMembers?.length !== 0)
      return `${other} goes down, and may have a member of etcd`;
  }
  const silent = rest.find(({ answers }) => !answers);
  if (silent !== undefined) return `the member ${silent.name || silent.id} of etcd does not answer`;
  if (rest.length > voters.length / 2) return null;
  if (voters.length > 2) return 'etcd has no majority without the members that run there';
  const unit = findLeaseBoundUnit(
    snapshot,
    (copy) => copy.machine !== id || leaving.has(copy.unit),
  );
  return unit === null
    ? null
    : `etcd is down while it reboots, which would stop ${unit} (OnPartition=stop): stop that unit for the reboot, or give etcd three members`;
}
