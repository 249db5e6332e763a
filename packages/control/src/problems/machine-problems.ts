import type { PendingUnit, PendingUnitCode } from '@muster/core/interfaces/explainer';
import { rebootLoopRemedy } from '@muster/core/model/maintenance';
import type { RebootTask } from '@muster/core/model/maintenance';
import {
  isUnsupportedMusterd,
  isUnsupportedVersion,
  previousRelease,
} from '@muster/core/model/releases';
import { describeQuorum, quorumStatusOf } from '@muster/core/recovery/servers';
import { groupBy } from '@muster/core/runtime/group-by';
import { manualPage } from '@muster/core/runtime/manual';
import type { ProblemFinding } from '@muster/core/status/finding';
import { downClause, isWantedService } from '@muster/core/status/service-impact';
import { shortList } from '@muster/core/text/first-few';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { whyFirewallIsOpen } from '../firewall/render-firewall.ts';
import { certificateExpiredOn } from './expiry-problems.ts';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';
import { downMachineRecovery, downMachineRemedy } from './lost-machine.ts';
import { roomAdvice } from './server-problems.ts';
import { absentMachineBlocking } from './unit-problems.ts';

/** Finds absent machines, except planned reboots and those in a brake or update finding. */
export const findAbsentMachines: ProblemFinder = (evidence) => {
  const { snapshot, absent } = evidence;
  const waiting = waitingUnits(evidence);
  const reboots = rebootsIn(evidence);
  const ids = new Set([...absent.map(({ id }) => id), ...waiting.keys(), ...reboots.keys()]);
  for (const { id, isHeldBack } of absent) if (isHeldBack) ids.delete(id);
  return [...ids].flatMap((id) => {
    const task = reboots.get(id);
    if (snapshot.machines.has(id)) return [];
    if (task?.state === 'rebooting' || task?.problem !== undefined) return [];
    const down = strandedServices(evidence, waiting.get(id));
    const title =
      down.length === 0
        ? `${id} is down`
        : `${downClause(down)}, because the machine ${id} is unreachable`;
    return { title, ...absence(evidence, id, waiting.get(id)) };
  });
};

export const findEngagedBrake: ProblemFinder = (evidence) => {
  const { brake } = evidence.snapshot;
  if (brake?.isOn !== true) return [];
  const machines = evidence.absent.filter(({ isHeldBack }) => isHeldBack).map(({ id }) => id);
  const waiting = waitingUnits(evidence);
  const down = machines.flatMap((id) => strandedServices(evidence, waiting.get(id)));
  return {
    title: 'Failover is paused',
    impact: down.length === 0 ? '' : `${downClause(down)}, unless only the network has failed.`,
    why: `${brake.reason}${machines.length === 0 ? '' : `: ${shortList(machines)}`}`,
    remedy: [
      'Start those machines, or repair their network. That loses nothing.',
      'If they are lost, make sure that they are off, or their units will run twice: musterctl brake release',
    ].join('\n'),
    machines,
    since: brake.at,
  };
};

export const findHaltedOsUpdates: ProblemFinder = (evidence) => {
  const waiting = waitingUnits(evidence);
  return [...rebootsIn(evidence)].flatMap(([id, { problem, since, isLooping }]) => {
    if (problem === undefined) return [];
    const remedy = isLooping === true ? { remedy: `To go on, ${rebootLoopRemedy(id)}` } : {};
    const common = { title: `The update has stopped at ${id}`, since };
    const repair = `Repair ${id}, and the other reboots continue.\nOr accept it as it is: musterctl uncordon ${id}`;
    if (evidence.snapshot.machines.has(id))
      return { ...common, subject: id, machines: [id], why: problem, remedy: repair, ...remedy };
    const absent = absence(evidence, id, waiting.get(id));
    const down = strandedServices(evidence, waiting.get(id));
    const impact = down.length === 0 ? '' : `${downClause(down)}.`;
    return { ...common, ...absent, ...remedy, impact, why: `${problem}\n${absent.why}` };
  });
};

export const findUnwritableDisks: ProblemFinder = ({ snapshot }) =>
  [...snapshot.machines.values()].flatMap(({ id, diskProblem }) => {
    if (diskProblem === undefined) return [];
    return {
      subject: id,
      title: `A disk of ${id} is full or read-only`,
      impact:
        'Its units may be unable to write, start or change. New units go elsewhere if they can.',
      why: diskProblem,
      remedy: `Make room there, or repair the file system. Its units can still be stopped.\n${roomAdvice}`,
      machines: [id],
    };
  });

export const findFailingFirewalls: ProblemFinder = ({ snapshot: { machines, firewall } }) =>
  [...(firewall === null ? [] : machines.values())].flatMap((machine) => {
    const why = firewall?.isOn === true ? whyFirewallIsOpen(machine) : machine.firewallProblem;
    if (why == null) return [];
    return {
      subject: machine.id,
      title: `The firewall of ${machine.id} does not work`,
      impact: 'Its units may be open to anyone, or closed to new machines.',
      why,
      remedy: 'Check that the machine has nftables, and read the log there: journalctl -u musterd',
      machines: [machine.id],
    };
  });

/** Finds skewed clocks. If most machines are off in one direction, it blames the leader's clock. */
export const findSkewedClocks: ProblemFinder = ({ snapshot: { machines, leader } }) => {
  const skewed = [...machines.values()].flatMap(({ id, clockSkew }) =>
    clockSkew !== undefined && clockSkew.leader === leader?.machine ? { id, ...clockSkew } : [],
  );
  return [...groupBy(skewed, ({ isBehind = false }) => isBehind).values()].flatMap((alike) => {
    const [first] = alike;
    if (alike.length < 2 || alike.length <= machines.size / 2) {
      return alike.map((skew) => wrongClock(skew.id, skew, `the leader, ${skew.leader}`));
    }
    const others = shortList(alike.map(({ id }) => id));
    return wrongClock(first.leader, { ms: first.ms, isBehind: first.isBehind !== true }, others);
  });
};

function wrongClock(
  id: string,
  skew: { ms: number; isBehind?: boolean },
  others: string,
): ProblemFinding {
  const span = formatTimeSpan(Math.round(skew.ms / 60_000) * 60_000);
  return {
    subject: id,
    title: `The clock of ${id} is ${skew.isBehind === true ? 'behind' : 'ahead'}`,
    why: `It differs by ${span} from that of ${others}. Beyond 10min, old backups, images and uploads are no longer deleted.`,
    remedy: 'Set the clock that is wrong, and keep it set: timedatectl set-ntp true',
    machines: [id],
  };
}

function rebootsIn({ snapshot }: ProblemEvidence): ReadonlyMap<string, RebootTask> {
  const tasks = [...snapshot.maintenance.values()];
  return new Map(
    tasks.flatMap(({ machine, task }) => (task?.type === 'reboot' ? [[machine, task]] : [])),
  );
}

function waitingUnits({ snapshot, pending }: ProblemEvidence): Map<string, PendingUnit[]> {
  const byMachine = groupBy(pending, (unit) => absentMachineBlocking(snapshot, unit) ?? '');
  byMachine.delete('');
  return byMachine;
}

/** Returns the services that stay down until their machine is back, or an operator acts. */
function strandedServices(
  { snapshot }: ProblemEvidence,
  waiting: readonly PendingUnit[] = [],
): string[] {
  return waiting
    .filter(({ code, unit }) => code !== 'placing' && isWantedService(snapshot, unit))
    .map(({ unit }) => unit);
}

/** Says which units wait for an absent machine, and what can be done for those that cannot move. */
function absence(
  evidence: ProblemEvidence,
  id: string,
  waiting: readonly PendingUnit[] = [],
): Omit<ProblemFinding, 'title'> {
  const { survey } = evidence;
  const names = (...codes: PendingUnitCode[]): string =>
    shortList(waiting.filter(({ code }) => codes.includes(code)).map(({ unit }) => unit));
  const sticky = names('data-absent');
  const staying = names('refused', 'brake', 'unreadable');
  const moving = names('placing', 'no-leader');
  const expired = certificateExpiredOn(evidence, id);
  const lines = [
    expired && `Its certificate expired on ${expired}, so it cannot connect to the cluster.`,
    sticky && `It has the data of ${sticky}.`,
    staying && `No other machine can take ${staying}.`,
    moving && `Waiting for another machine: ${moving}`,
    waiting.length === 0 && 'No unit waits for it.',
    survey?.servers.some(({ machine }) => machine === id) &&
      `The machine is a server: ${describeQuorum(quorumStatusOf(survey))}.`,
  ];
  return {
    subject: id,
    why: lines.filter(Boolean).join('\n'),
    remedy: downMachineRemedy(evidence, id),
    recovery: downMachineRecovery(evidence, id),
    units: waiting.map(({ unit }) => unit),
    machines: [id],
  };
}

/** A server without an agent has no presence, and shows only as the leader or by its health. */
export const findUnsupportedMachines: ProblemFinder = ({ snapshot, survey }) => {
  const { machines, leader } = snapshot;
  const ids = new Set([
    ...[...machines.values()].filter(isUnsupportedMusterd).map(({ id }) => id),
    ...(leader !== null && isUnsupportedMusterd(leader) ? [leader.machine] : []),
    ...(survey?.servers ?? []).flatMap(({ health }) =>
      health !== null && isUnsupportedVersion(health.version) ? health.machine : [],
    ),
  ]);
  if (ids.size === 0) return [];

  const sorted = [...ids].sort();
  const { version } = previousRelease;
  return {
    title: `muster is too old on ${shortList(sorted)}`,
    why: `This release works only beside ${version}. A musterd from before that gets no new units, and ignores later options if it leads or runs the proxy.`,
    remedy: `Upgrade to ${version} there, and then to this release: ${manualPage('docs/guides/upgrade.md')}`,
    machines: sorted,
  };
};
