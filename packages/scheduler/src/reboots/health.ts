import type { Machine } from '@muster/core/model/machine';
import type { RebootTask } from '@muster/core/model/maintenance';
import { unknownNextOsVersion } from '@muster/core/model/update';
import type { MachineOsStatus } from '@muster/core/model/update';
import { unfinishedUndos } from '@muster/core/updates/package-undo';
import { reachFailureOf } from '@muster/core/status/proxy-reach';
import {
  conditionOn,
  hasFailedOn,
  hasJobFinished,
  hasReachedDesiredState,
  healthStatusOn,
  isRunning,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { canaryApiState, closedApiReason } from './canary-api.ts';
import type { Reboot, RebootContext } from './context.ts';
import { etcdMembersUnknownReason } from './etcd-rule.ts';
import { copiesOnOldPackages, hashOnCanary, isNewUnitFile } from './old-packages.ts';

/** Returns why a machine is unhealthy after its reboot, or null if it is healthy. */
export function healthProblemAfterReboot(context: RebootContext, reboot: Reboot): string | null {
  const machine = context.model.snapshot.machines.get(reboot.id);
  if (machine === undefined) return 'it is down';
  if (machine.awaySince !== null) return 'musterd was stopped there';
  return (
    systemProblem(machine.system, reboot.task) ??
    tunnelProblem(context.model, machine) ??
    (canaryApiState(context.model.snapshot, reboot.id) === 'closed' ? closedApiReason : null) ??
    unitProblem(context.model, reboot) ??
    etcdMemberProblem(context, reboot.task)
  );
}

/** Lists the units that have failed on a machine before its reboot. Null if not reported yet. */
export function unitsFailedBeforeReboot(model: Model, id: string): readonly string[] | null {
  const ofHost = model.snapshot.machines.get(id)?.system?.failedUnits;
  if (ofHost === undefined) return null;
  return [...ofHost, ...unitsOn(model, id).filter((name) => isFailing(model, name, id))];
}

function systemProblem(system: MachineOsStatus | undefined, task: RebootTask): string | null {
  if (system?.failedUnits === undefined) return 'it has not reported on its system yet';
  const { rebootNeed, source } = system;
  const { version = 'an unknown version', nextVersion = unknownNextOsVersion } = system;
  const isOld = system.version === task.version;
  if (task.nextVersion === unknownNextOsVersion) {
    if (isOld) return `still ${version}, a new version was expected`;
  } else if (task.nextVersion !== undefined && version !== task.nextVersion) {
    return `${isOld ? 'still' : 'it has'} ${version}, ${task.nextVersion} was expected`;
  }
  const by = source === undefined ? '' : ` (${source})`;
  const isForNewer = nextVersion !== unknownNextOsVersion && nextVersion !== task.nextVersion;
  if (task.wasNeeded === true && rebootNeed === 'yes' && !isForNewer)
    return `a reboot is still needed${by}`;
  if (task.wasNeeded === true && rebootNeed === 'unknown')
    return `it is not known whether a reboot is still needed${by}`;
  const failed = system.failedUnits.find((name) => task.failedBefore?.includes(name) !== true);
  return failed === undefined ? null : `${failed} of the host has failed, it had not before`;
}

/** etcd does not use the encrypted tunnel, so a machine with a broken one looks well otherwise. */
function tunnelProblem({ snapshot }: Model, { id, tunnel }: Machine): string | null {
  if (tunnel === undefined || snapshot.encryption?.isOn !== true) return null;
  if (tunnel.problem !== undefined) return `its tunnel does not work: ${tunnel.problem}`;
  const peers = [...snapshot.machines.values()].filter(
    (peer) => peer.id !== id && peer.tunnel?.hasProbed,
  );
  const missing = peers.filter((peer) => peer.tunnel?.unreachable.includes(id));
  return missing.length > peers.length / 2
    ? 'most machines do not reach it through the tunnel'
    : null;
}

/** Whether a unit that was healthy before the reboot is in a crash loop, and has not recovered. */
export function hasNewCrashLoop(model: Model, reboot: Reboot): boolean {
  return checkedUnits(model, reboot).some(
    (name) =>
      conditionOn(model, name, reboot.id) === 'flapping' && !isRunning(model, name, reboot.id),
  );
}

function checkedUnits(model: Model, { id, task }: Reboot): string[] {
  return unitsOn(model, id).filter(
    (name) =>
      task.failedBefore?.includes(name) !== true && !isLeftToSoak(model, { id, task }, name),
  );
}

/** A canary's check leaves out the failed units whose failure may have another cause. */
function isLeftToSoak(model: Model, { id, task }: Reboot, name: string): boolean {
  const updates = model.snapshot.packageUpdates.get(task.group);
  const canary = updates?.canary;
  if (updates === undefined || canary?.machine !== id || !isFailing(model, name, id)) return false;
  if (!updates.begun.includes(id) && unfinishedUndos(updates).length === 0) return false;
  const hash = hashOnCanary(model, canary, name);
  return (
    isNewUnitFile(canary, hash) ||
    copiesOnOldPackages(model, canary, { unit: name, hash }).some(
      ({ unit, machine }) =>
        conditionOn(model, unit, machine) !== 'skipped' && isFailing(model, unit, machine),
    )
  );
}

function unitProblem(model: Model, reboot: Reboot): string | null {
  const { id } = reboot;
  const names = checkedUnits(model, reboot);
  const failed = names.find((name) => isFailing(model, name, id));
  if (failed !== undefined) {
    if (conditionOn(model, failed, id) === 'flapping')
      return `${failed} is flapping there: it has restarted at least 5 times in 10 min`;
    const isUnhealthy = healthStatusOn(model, failed, id) === 'failing';
    return `${failed} ${isUnhealthy ? 'is unhealthy' : 'has failed'} there`;
  }
  for (const unit of names) {
    const failure = reachFailureOf(model.snapshot, { unit, machine: id });
    if (failure !== null) return `${unit} is up there, but ${failure}`;
  }
  const starting = names.find((name) => !hasReachedDesiredState(model, name, id));
  return starting === undefined ? null : `${starting} is not up yet`;
}

function etcdMemberProblem(
  { members }: RebootContext,
  { etcdMembers = [] }: RebootTask,
): string | null {
  if (etcdMembers.length === 0) return null;
  const all = members();
  if (all === null) return etcdMembersUnknownReason;
  const silent = all.find(({ id, answers }) => etcdMembers.includes(id) && !answers);
  return silent === undefined
    ? null
    : `its member ${silent.name || silent.id} of etcd does not answer`;
}

function unitsOn({ hosts }: Model, id: string): string[] {
  return [...(hosts.get(id)?.placed.keys() ?? [])].sort();
}

/**
 * A skipped service counts as failing, because assignments do not say which units were up before a
 * reboot. If it was skipped before too, `failedBefore` excuses it.
 */
export function isFailing(model: Model, name: string, id: string): boolean {
  const condition = conditionOn(model, name, id);
  if (condition === 'skipped') return !hasJobFinished(model, name, id);
  return condition === 'restarting' || hasFailedOn(model, name, id);
}
