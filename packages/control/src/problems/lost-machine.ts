import { hasBackupStorage, unitsWithBackup } from '@muster/core/data/backup-job';
import { unitsTiedTo } from '@muster/core/data/directories';
import { emptyStartCommand, hasOrGetsPin, unitsBoundToData } from '@muster/core/data/kept-data';
import { advisedSteps, wayBackLine, wayBackOf } from '@muster/core/data/way-back';
import { machineNeededBy } from '@muster/core/model/data-operation';
import { packetSizeHint } from '@muster/core/text/packet-size';
import { shortList } from '@muster/core/text/first-few';
import { adviceDuringOperation } from './data-operation-problems.ts';
import { certificateExpiredOn, rejoinAdvice } from './expiry-problems.ts';
import type { ProblemEvidence } from './finder.ts';
import { absentMachineBlocking } from './unit-problems.ts';

export const replaceServerCommand = 'musterctl setup root@ANY-SERVER root@NEW-HOST';

/**
 * Returns the sticky units that wait for a machine.
 * - `ways`: for each group of them that has other data, the ways back.
 * - `backedUp`: those with a backup.
 * - `unsaved`: those without one.
 * - `bound`: those of `unsaved` that keep waiting after `machine forget`, one for each group.
 */
function dataOnMachine({ snapshot, pending, now }: ProblemEvidence, id: string) {
  const pinned = [...snapshot.pins.values()].filter(
    ({ unit, machine }) =>
      machine === id && snapshot.units.has(unit) && hasOrGetsPin(snapshot, unit),
  );
  const waiting = pending.filter(
    (each) => each.code === 'data-absent' && absentMachineBlocking(snapshot, each) === id,
  );
  const arriving = [...snapshot.dataOperations.values()].filter(
    (each) => !['copying', 'over'].includes(each.phase) && machineNeededBy(each) === id,
  );
  const sticky = new Set([...pinned, ...waiting, ...arriving].map(({ unit }) => unit));
  const backedUp = unitsWithBackup(snapshot).filter(
    (unit) => sticky.has(unit) && hasBackupStorage(snapshot, unit),
  );
  const covered = new Set(backedUp.flatMap((unit) => unitsTiedTo(snapshot, unit)));
  const unsaved = [...sticky]
    .filter((unit) => !covered.has(unit) && !unit.endsWith('.target'))
    .sort();

  const ways = [...backedUp, ...unsaved]
    .map((unit) => advisedSteps(wayBackOf(snapshot, unit, now)))
    .filter((steps) => steps.length > 0);
  // Units without a backup that share their data have the same copies.
  const distinct = new Map(ways.map((steps) => [steps[0]?.command ?? steps[0]?.text, steps]));
  const bound = unitsBoundToData(snapshot, id).filter((unit) => unsaved.includes(unit));
  const groups = Map.groupBy(bound, (unit) => unitsTiedTo(snapshot, unit).join());
  return {
    ways: [...distinct.values()],
    backedUp,
    unsaved,
    bound: [...groups.values()].flatMap((units) => units.slice(0, 1)),
  };
}

/** Returns the lines of an alert. People run all of its commands, so each unit gets only its best one. */
export function downMachineRecovery(evidence: ProblemEvidence, id: string): string[] {
  const { ways, unsaved } = dataOnMachine(evidence, id);
  const warning = `# There is no backup of ${shortList(unsaved)}, so those data are lost with the machine.`;
  const steps = ways.flatMap(([best]) => (best?.command ? [`# ${best.text}.`, best.command] : []));
  return unsaved.length === 0 ? steps : [...steps, warning];
}

/** Lists what can be done about a machine that is down, from the safe step to the costliest one. */
export function downMachineRemedy(evidence: ProblemEvidence, id: string): string {
  const { ways, backedUp, unsaved, bound } = dataOnMachine(evidence, id);
  const isServer = evidence.survey?.servers.some(({ machine }) => machine === id) === true;
  const forget = `musterctl machine forget ${id}`;
  const steps = [
    certificateExpiredOn(evidence, id) === null
      ? `Start ${id}, or repair its network. That loses nothing.\n${packetSizeHint}`
      : `Start ${id} if it is off. ${rejoinAdvice(isServer)}`,
  ];
  // Units with data keep waiting for a machine that was forgotten, and that cannot come back.
  const isRevoked = evidence.identities?.some(({ name, revoked }) => name === id && revoked);
  if (isRevoked === true && backedUp.length + bound.length > 0) steps.pop();
  for (const way of ways) {
    const lines = way.map((step, index) => {
      if (step.code === 'wait' || step.code === 'cancel') return wayBackLine(step);
      const lead =
        index === 0 ? 'If it is lost for good, make sure that it is off.' : 'There is another way.';
      return `${lead} ${wayBackLine(step)}`;
    });
    steps.push(...lines);
  }
  const keep = adviceDuringOperation(evidence, id);
  if (unsaved.length > 0) {
    const names = shortList(unsaved);
    steps.push(
      `There is no backup of ${names}. If the machine is lost for good and you have your own copy, make sure that it is off, and put the copy on another machine. That loses what was written since the copy: musterctl move --without-data UNIT MACHINE`,
    );
    const lead = `Only if ${id} is lost for good,`;
    if (keep !== null) steps.push(keep);
    else if (bound.length === 0)
      steps.push(`${lead} remove it. That gives up the data, and starts ${names} empty: ${forget}`);
    else
      for (const unit of bound)
        steps.push(`${lead} give up the data, and start ${unit} empty: ${emptyStartCommand(unit)}`);
    return steps.join('\n');
  }
  // After the restore, `server-down` says how to replace a server.
  if (backedUp.length > 0) return steps.join('\n');
  if (keep !== null) return [...steps, keep].join('\n');
  steps.push(`If it is lost for good, remove the machine from the cluster: ${forget}`);
  if (isServer) steps.push(`Then replace it: ${replaceServerCommand}`);
  return steps.join('\n');
}
