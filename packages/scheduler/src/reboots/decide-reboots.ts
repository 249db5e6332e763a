import type { RebootTask } from '@muster/core/model/maintenance';
import { osUpdatesRequester } from '@muster/core/model/package-updates';
import { machineRebootInfo } from '@muster/core/updates/reboot-facts';
import type { Reboot, RebootContext, RebootDecision } from './context.ts';
import { canaryRank, needsRebootForPackages } from './package-rules.ts';
import { decideRebootStep } from './steps.ts';

/**
 * Decides the next step of each reboot: first of those in progress, then of the waiting ones in
 * queue order. Only the first step may be carried out, because the later ones do not account for
 * it.
 */
export function decideReboots(context: RebootContext): (Reboot & RebootDecision)[] {
  const all = rebootsOf(context);
  const underWay = all.filter(({ task }) => task.state !== 'waiting');
  const waiting = all.filter(({ task }) => task.state === 'waiting');
  const decided = underWay.map((reboot) => {
    const others = underWay.filter((other) => other !== reboot);
    return { ...reboot, ...decideRebootStep(context, reboot, others) };
  });
  const isRetry = ({ id, task }: Reboot): boolean =>
    task.isUpdate === true && context.givenUp.includes(id);
  for (const reboot of inOrder(context, waiting)) {
    // A retry yields, or machines that keep failing would keep their zone ahead of all others.
    const hasToYield =
      isRetry(reboot) && underWay.some(({ task }) => task.group === reboot.task.group);
    const decision: RebootDecision = hasToYield
      ? { why: 'it was given up lately, and comes last' }
      : decideRebootStep(context, reboot, underWay);
    decided.push({ ...reboot, ...decision });
    if (decision.next?.state === 'draining') underWay.push({ ...reboot, task: decision.next });
  }
  return decided;
}

function rebootsOf({ model: { snapshot }, at }: RebootContext): Reboot[] {
  const tasks = new Map<string, RebootTask>();
  for (const { machine: id, task } of snapshot.maintenance.values()) {
    if (task?.type !== 'reboot') continue;
    const machine = snapshot.machines.get(id);
    const isOpen = task.state === 'waiting' && machine?.bootId === task.bootId;
    tasks.set(id, isOpen ? { ...task, ...machineRebootInfo(snapshot, machine) } : task);
  }
  const update = {
    type: 'reboot',
    isUpdate: true,
    origin: { by: osUpdatesRequester, at },
    state: 'waiting',
    since: at,
    units: 0,
  } as const;
  for (const machine of snapshot.machines.values()) {
    const isNeeded = machine.system?.rebootNeed === 'yes';
    if (tasks.has(machine.id) || !(isNeeded || needsRebootForPackages(snapshot, machine.id)))
      continue;
    tasks.set(machine.id, { ...update, ...machineRebootInfo(snapshot, machine) });
  }
  return [...tasks].map(([id, task]) => ({ id, task }));
}

/** Sorts requested reboots first and abandoned ones last, then as canaries, and by zone and name. */
function inOrder({ model, givenUp }: RebootContext, reboots: readonly Reboot[]): Reboot[] {
  const keyed = reboots.map((reboot) => {
    const { id, task } = reboot;
    const name = `${task.zone ?? ''}\0${model.snapshot.machines.get(id)?.hostname ?? ''}\0${id}`;
    const rank = task.isUpdate === true ? givenUp.indexOf(id) : -2;
    return { reboot, rank, asCanary: task.isUpdate === true ? canaryRank(model, id) : 0, name };
  });
  return keyed
    .sort((a, b) => a.rank - b.rank || a.asCanary - b.asCanary || (a.name < b.name ? -1 : 1))
    .map(({ reboot }) => reboot);
}
