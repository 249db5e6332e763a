import { advisedSteps, wayBackLine, wayBackOf } from '../data/way-back.ts';
import { groupBy } from '../runtime/group-by.ts';
import type { ProblemFinder } from './finding.ts';

/** Finds backup groups that their machine does not start, because it lacks their data. */
export const findUnitsAwaitingRestore: ProblemFinder = ({ snapshot, now }) => {
  const waiting = [];
  for (const copies of snapshot.states.values()) {
    for (const state of copies.values()) if (state.awaitsData?.needsRestore) waiting.push(state);
  }
  return [...groupBy(waiting, ({ awaitsData }) => awaitsData?.unit ?? '')].map(([unit, states]) => {
    const [{ machine }] = states;
    return {
      subject: unit,
      title: `${unit} waits for its data, and is down`,
      why: `It has a backup, and ${machine} lacks its data. The units that share its machine wait too.`,
      remedy: [
        ...advisedSteps(wayBackOf(snapshot, unit, now)).map(wayBackLine),
        `Or give them up, and start it empty: musterctl data restore --empty ${unit}`,
      ].join('\n'),
      units: states.map((state) => state.unit).sort(),
      machines: [machine],
    };
  });
};

/** Finds units that have started empty while it was unknown whether they have snapshots. */
export const findUncheckedStarts: ProblemFinder = ({ snapshot }) =>
  [...snapshot.machines.values()].flatMap(({ id, uncheckedStarts = [] }) =>
    uncheckedStarts.flatMap(({ unit, hasSnapshots }) => {
      if (snapshot.assignments.get(unit)?.get(id)?.backup?.unit !== unit) return [];
      const common = { subject: unit, units: [unit], machines: [id] };
      if (hasSnapshots)
        return {
          ...common,
          title: `${unit} has started empty, although it has older snapshots`,
          why: 'Its storage could not be asked at that time, or a directory was replaced while it ran.',
          remedy: [
            `See the snapshots: musterctl data list ${unit}`,
            'To keep the new data, back them up, and restore that snapshot with --snapshot.',
            `Returning to the old data replaces what was written since the empty start: musterctl data restore ${unit}`,
          ].join('\n'),
        };
      return {
        ...common,
        title: `${unit} has started empty, and may have older snapshots`,
        why: `${id} cannot read its storage, and keeps trying.`,
        remedy: `See why: musterctl data list ${unit}`,
      };
    }),
  );
