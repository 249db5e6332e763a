import { hasBackupStorage, unitsWithBackup } from '../data/backup-job.ts';
import { unitsTiedTo } from '../data/directories.ts';
import type { PendingUnit, PendingUnitCode } from '../interfaces/explainer.ts';
import type { Machine } from '../model/machine.ts';
import { rebootLoopRemedy } from '../model/maintenance.ts';
import type { RebootTask } from '../model/maintenance.ts';
import { groupBy } from '../runtime/group-by.ts';
import { shortList } from '../text/first-few.ts';
import { formatTimeSpan } from '../text/time-span.ts';
import type { ProblemEvidence, ProblemFinder, ProblemFinding } from './finding.ts';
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
    return { title: `${id} is absent`, ...absence(evidence, id, waiting.get(id)) };
  });
};

export const findHaltedOsUpdates: ProblemFinder = (evidence) => {
  const waiting = waitingUnits(evidence);
  return [...rebootsIn(evidence)].flatMap(([id, { problem, since, isLooping }]) => {
    if (problem === undefined) return [];
    const remedy = isLooping === true ? { remedy: `To go on, ${rebootLoopRemedy(id)}` } : {};
    const common = { title: `The update has stopped at ${id}`, since, ...remedy };
    if (evidence.snapshot.machines.has(id))
      return { ...common, subject: id, machines: [id], why: problem };
    const absent = absence(evidence, id, waiting.get(id));
    return { ...common, ...absent, why: `${problem}\n${absent.why}` };
  });
};

export const findUnwritableDisks: ProblemFinder = ({ snapshot }) =>
  [...snapshot.machines.values()].flatMap(({ id, diskProblem }) => {
    if (diskProblem === undefined) return [];
    return {
      subject: id,
      title: `A disk of ${id} is full or read-only`,
      why: `${diskProblem}\nIt gets new units only if no other machine can take them.`,
      remedy: 'Make room there, or repair the file system. Its units can still be stopped.',
      machines: [id],
    };
  });

/** Returns why a machine cannot follow `cluster set firewall=`, or null if nothing is known. */
export function whyFirewallIsOpen({ addresses, firewallProblem }: Machine): string | null {
  const unable = 'its musterd is too old, or has not been set up by init or join';
  return addresses === undefined ? unable : (firewallProblem ?? null);
}

export const findFailingFirewalls: ProblemFinder = ({ snapshot: { machines, firewall } }) =>
  [...(firewall === null ? [] : machines.values())].flatMap((machine) => {
    const why = firewall?.isOn === true ? whyFirewallIsOpen(machine) : machine.firewallProblem;
    if (why == null) return [];
    return {
      subject: machine.id,
      title: `The firewall of ${machine.id} does not work`,
      why: `${why}\nIts units may be open to anyone, or closed to new machines.`,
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
    why: `It differs by ${span} from that of ${others}.`,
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

/** Says which units wait for an absent machine, and what can be done for those that cannot move. */
function absence(
  { snapshot }: ProblemEvidence,
  id: string,
  waiting: readonly PendingUnit[] = [],
): Omit<ProblemFinding, 'title'> {
  const names = (...codes: PendingUnitCode[]): string =>
    shortList(waiting.filter(({ code }) => codes.includes(code)).map(({ unit }) => unit));
  const sticky = names('data-absent');
  const staying = names('refused', 'brake', 'unreadable');
  const moving = names('placing', 'no-leader');
  const lines = [
    sticky && `it has the data of ${sticky}`,
    staying && `no other machine can take ${staying}`,
    moving && `waiting for another machine: ${moving}`,
  ];
  const host = [...snapshot.pins.values()].find(({ machine }) => machine === id)?.hostname ?? 'it';
  const move = `To keep the data, copy them from ${host} first, and run: musterctl move UNIT MACHINE`;
  const forget = `Bring it back, or give it up for good: musterctl machine forget ${id}`;
  const backedUp = unitsWithBackup(snapshot).filter(
    (unit) => snapshot.pins.get(unit)?.machine === id,
  );
  const covered = new Set(backedUp.flatMap((unit) => unitsTiedTo(snapshot, unit)));
  const unsaved = waiting
    .filter(({ code }) => code === 'data-absent')
    .map(({ unit }) => unit)
    .filter((unit) => !covered.has(unit) || !hasBackupStorage(snapshot, unit));
  const remedies = backedUp.map(
    (unit) => `If it is lost for good, restore the backup: musterctl data restore ${unit}`,
  );
  if (waiting.some(({ code, unit }) => code === 'data-absent' && !covered.has(unit)))
    remedies.push(
      forget,
      `${covered.size === 0 ? 'Sticky' : 'Other sticky'} units then begin elsewhere, without their data.`,
      move,
      'If it returns, this does both: musterctl move --with-data UNIT MACHINE',
    );
  return {
    subject: id,
    why: lines.filter(Boolean).join('\n') || 'no unit waits for it',
    ...(remedies.length > 0 && { remedy: remedies.join('\n') }),
    recovery: [
      ...backedUp
        .filter((unit) => hasBackupStorage(snapshot, unit))
        .map((unit) => `musterctl data restore ${unit}`),
      ...(unsaved.length === 0
        ? []
        : [
            `# There is no backup of ${shortList(unsaved)}, so forgetting the machine loses those data.`,
          ]),
    ],
    units: waiting.map(({ unit }) => unit),
    machines: [id],
  };
}
