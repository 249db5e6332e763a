import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import { isDown } from '@muster/core/status/activity';
import { isServing } from '@muster/core/status/condition';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { isRunning, reportedState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { isSchedulable } from '../hosts/host.ts';

/** Returns a message if a proxy runs where musterd is stopped, so that its routes are frozen. */
export function staleProxyRoutesReason(model: Model): string | null {
  const { hosts, schedulable, snapshot } = model;
  if (snapshot.routes.size === 0 || schedulable.length === hosts.size) return null;
  const frozen = [...hosts.values()].filter(
    (host) =>
      !isSchedulable(host) &&
      host.machine.isShuttingDown !== true &&
      [...host.placed.values()].some(
        ({ name, requirements }) =>
          requirements.proxy !== undefined && !isDown(reportedState(model, name, host.id)),
      ),
  );
  const [first] = frozen.map(({ id }) => id).sort();
  if (first === undefined) return null;
  return `musterd was stopped on ${first}, whose proxy learns of no change until it is started`;
}

/** Returns why stopping this copy now would fail requests to its routes, or else null. */
export function routedCopyStopBlocker(model: Model, name: string, machine: string): string | null {
  const isRouted = model.snapshot.addresses.get(name)?.get(machine)?.routes !== undefined;
  return isRouted && isServing(reportedState(model, name, machine))
    ? staleProxyRoutesReason(model)
    : null;
}

/**
 * Returns why this copy of the proxy unit has to stay up, or null, also for any other unit. The
 * last of several copies stays up regardless of `MaxUnavailable=`.
 * @param isStopping - whether the copy on a machine counts as down although it may be up
 */
export function proxyStopBlocker(
  model: Model,
  { name, requirements }: UnitSpec,
  machine: string,
  isStopping: (machine: string) => boolean = () => false,
): string | null {
  if (requirements.proxy === undefined || !isRunning(model, name, machine)) return null;
  const others = holderAssignmentsOf(model.snapshot, name)
    .filter((copy) => copy.machine !== machine)
    .map((copy) => copy.machine);
  // A machine counts as down during its post-reboot check, so that load balancers can notice it.
  const rebooted = others.sort().filter((id) => {
    const task = model.snapshot.maintenance.get(id)?.task;
    return (
      task?.state === 'rebooting' || (task?.state === 'checking' && task.problem === undefined)
    );
  });
  const isUp = (id: string): boolean =>
    isRunning(model, name, id) && !isStopping(id) && !rebooted.includes(id);
  const isLast = others.length > 0 && !others.some(isUp);
  const [first] = rebooted;
  const isDefault = requirements.availability.maxUnavailable.isDefault === true;
  if (first !== undefined && (isLast || isDefault)) return `${first} is being rebooted`;
  return isLast ? 'the proxy has to be up on another machine first' : null;
}
