import { allDataCopies, dataCopiesOf, doubtAboutPresentData } from '@muster/core/data/copies';
import { reasonToKeepCopy } from '@muster/core/data/copy-advice';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { goBackCommand, removeCopyCommand } from '@muster/core/model/data-copy';
import { effectiveDataOperation } from '@muster/core/model/data-operation';
import { formatBytes } from '@muster/core/text/quantities';
import { isRecent } from './finder.ts';
import type { ProblemFinder } from './finder.ts';

/** The problem ends by itself, so that nobody has to delete data for a clean status. */
const reportMs = 24 * 3_600_000;
const maxNamedCopies = 3;

/** Finds the data on a machine that has returned, if its unit was given older ones meanwhile. */
export const findNewerDataCopies: ProblemFinder = (evidence) => {
  const { snapshot } = evidence;
  return [...snapshot.dataOperations.values()].flatMap((latest) => {
    const { kind, unit, phase, result, isUndo, hasStartFailed, snapshotAt } =
      effectiveDataOperation(latest);
    const hasReplacedData = result === 'done' || hasStartFailed === true;
    if (kind !== 'restore' || phase !== 'over' || !hasReplacedData) return [];

    // The remedy offers to delete the copy, which may now be the only one.
    if (doubtAboutPresentData(snapshot, unit) !== null) return [];

    const [what, since] = isUndo ? ['older data', 0] : ['a snapshot', snapshotAt ?? 0];
    return dataCopiesOf(snapshot, unit)
      .filter((copy) => copy.kind === 'left' && copy.isReachable && copy.isComplete)
      .filter(({ writtenAt }) => (writtenAt ?? 0) > since)
      .filter(({ measuredAt }) => isRecent(evidence, measuredAt ?? undefined, reportMs))
      .map((copy) => ({
        subject: `${unit} ${copy.machine}`,
        title: `${copy.machine} has data that ${unit} lacks`,
        why: `The unit was given ${what} on another machine, and this copy has later writes. muster cannot merge them.\nThis is reported for a day, and "musterctl data status" lists the copy until it is gone.`,
        remedy: [
          `To go back to the copy, which sets aside all that was written since: ${goBackCommand(copy)}`,
          `Or take what you need from ${copy.paths.join(', ')}, and then delete the copy for good: ${removeCopyCommand(copy)}`,
        ].join('\n'),
        machines: [copy.machine],
        since: copy.measuredAt,
      }));
  });
};

/** Adds the largest copies on a machine to the remedy of each problem about its full disk. */
export function withCopiesOnDisk(find: ProblemFinder): ProblemFinder {
  return (evidence) =>
    [find(evidence)].flat().map((finding) => {
      const steps = removalSteps(evidence.snapshot, finding.machines?.[0]);
      if (steps.length === 0) return finding;
      return {
        ...finding,
        remedy: [finding.remedy ?? [], steps].flat().join('\n'),
      };
    });
}

function removalSteps(snapshot: ClusterSnapshot, machine: string | undefined): string[] {
  const copies = allDataCopies(snapshot)
    .filter((copy) => copy.machine === machine && copy.bytes !== null)
    .filter((copy) => reasonToKeepCopy(snapshot, copy) === null)
    .sort((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0));
  const steps = copies.slice(0, maxNamedCopies).map((copy) => {
    const size = formatBytes(copy.bytes ?? 0);
    return `An unused copy of the data of ${copy.unit} takes ${size}. To delete it for good: ${removeCopyCommand(copy)}`;
  });
  if (copies.length > maxNamedCopies) steps.push('It has more such copies: musterctl data status');
  return steps;
}
