import { hasBackupStorage, unitsWithBackup } from '../data/backup-job.ts';
import { backupUnitsOf } from '../data/backup-names.ts';
import { currentFactsOf, unitsTiedTo } from '../data/directories.ts';
import { shortList } from '../text/first-few.ts';
import { certificateExpiredOn, rejoinAdvice } from './expiry-problems.ts';
import type { ProblemEvidence } from './finding.ts';
import { mergeTimerHistory } from '../unit-facts/timer-history.ts';
import { absentMachineBlocking } from './unit-problems.ts';

export const replaceServerCommand = 'musterctl setup root@ANY-SERVER root@NEW-HOST';

/** Returns the units whose data are on a machine: those that can be restored, and those that cannot. */
export function dataOnMachine(
  { snapshot, pending }: ProblemEvidence,
  id: string,
): { readonly backedUp: string[]; readonly unsaved: string[] } {
  const pinned = [...snapshot.pins.values()].filter(
    ({ unit, machine }) => machine === id && currentFactsOf(snapshot, unit).requirements.isSticky,
  );
  const waiting = pending.filter(
    (each) => each.code === 'data-absent' && absentMachineBlocking(snapshot, each) === id,
  );
  const sticky = new Set([...pinned, ...waiting].map(({ unit }) => unit));
  const backedUp = unitsWithBackup(snapshot).filter(
    (unit) => sticky.has(unit) && hasBackupStorage(snapshot, unit),
  );
  const covered = new Set(backedUp.flatMap((unit) => unitsTiedTo(snapshot, unit)));
  return { backedUp, unsaved: [...sticky].filter((unit) => !covered.has(unit)).sort() };
}

/** Lists what can be done about a machine that is down, from the safe step to the costliest one. */
export function downMachineRemedy(evidence: ProblemEvidence, id: string): string {
  const { backedUp, unsaved } = dataOnMachine(evidence, id);
  const isServer = evidence.survey?.servers.some(({ machine }) => machine === id) === true;
  const forget = `musterctl machine forget ${id}`;
  const steps = [
    certificateExpiredOn(evidence, id) === null
      ? `Start ${id}, or repair its network. That loses nothing.`
      : `Start ${id} if it is off. ${rejoinAdvice(isServer)}`,
  ];
  // Units with a backup keep waiting for a machine that was forgotten, and that cannot come back.
  const isRevoked = evidence.identities?.some(({ name, revoked }) => name === id && revoked);
  if (isRevoked === true && backedUp.length > 0) steps.pop();
  for (const unit of backedUp) {
    steps.push(
      `If it is lost for good, make sure that it is off. ${restorePrice(evidence, unit)}: musterctl data restore ${unit}`,
    );
  }
  const keep = adviceDuringRestore(evidence, id);
  if (unsaved.length > 0) {
    const names = shortList(unsaved);
    steps.push(
      `There is no backup of ${names}. If the machine is lost for good and you have your own copy, make sure that it is off, and put the copy on another machine. That loses what was written since the copy: musterctl move UNIT MACHINE`,
      keep ??
        `Only if ${id} is lost for good, forget it. That gives up the data, and starts ${names} empty: ${forget}`,
    );
    return steps.join('\n');
  }
  // After the restore, `server-down` says how to replace a server.
  if (backedUp.length > 0) return steps.join('\n');
  if (keep !== null) return [...steps, keep].join('\n');
  steps.push(`If it is lost for good, remove the machine from the cluster: ${forget}`);
  if (isServer) steps.push(`Then replace it: ${replaceServerCommand}`);
  return steps.join('\n');
}

/** A restore that fails can return to the old data only while their machine is in the cluster. */
export function adviceDuringRestore({ snapshot }: ProblemEvidence, id: string): string | null {
  const restores = [...snapshot.dataOperations.values()].filter(
    ({ kind, phase, original }) =>
      kind === 'restore' && phase !== 'over' && original?.machine === id,
  );
  if (restores.length === 0) return null;
  const names = shortList(restores.map(({ unit }) => unit));
  return `${id} has the old data, so keep it in the cluster until the restore of ${names} has ended.`;
}

function restorePrice({ snapshot, now }: ProblemEvidence, unit: string): string {
  const at = mergeTimerHistory(snapshot, backupUnitsOf(unit).timer, now)?.lastSuccess;
  const time =
    at === undefined
      ? 'the last backup, and none is known to have succeeded'
      : `the backup of ${new Date(at).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  return `A restore loses what was written since ${time}`;
}
