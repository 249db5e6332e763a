import { emptyStartCommand } from '@muster/core/data/kept-data';
import { advisedSteps, wayBackLine, wayBackOf } from '@muster/core/data/way-back';
import { groupBy } from '@muster/core/runtime/group-by';
import { shortList } from '@muster/core/text/first-few';
import type { ProblemFinder } from './finder.ts';

/** Finds units and backup groups that their machine does not start, because it lacks their data. */
export const findUnitsAwaitingRestore: ProblemFinder = ({ snapshot, now }) => {
  const waiting = [];
  for (const copies of snapshot.states.values()) {
    for (const state of copies.values()) if (state.awaitsData?.needsRestore) waiting.push(state);
  }
  return [...groupBy(waiting, ({ awaitsData }) => awaitsData?.unit ?? '')].map(([unit, states]) => {
    const [{ machine }] = states;
    const { backup, directories = [] } = snapshot.assignments.get(unit)?.get(machine) ?? {};
    const paths = shortList(backup?.paths ?? directories) || 'its directories';
    return {
      subject: unit,
      title: `${unit} waits for its data, and is down`,
      why: `${machine} lacks its data in ${paths}.${backup ? ' The units that share its backup wait too.' : ''}`,
      remedy: [
        `If they are only unmounted or misplaced, put them back. That loses nothing: musterctl restart ${unit}`,
        ...advisedSteps(wayBackOf(snapshot, unit, now)).map(wayBackLine),
        `Or give them up, and start it empty: ${emptyStartCommand(unit)}`,
      ].join('\n'),
      units: states.map((state) => state.unit).sort(),
      machines: [machine],
    };
  });
};

/** Finds units that have started without an answer of their storage, or on a directory that may be new. */
export const findUncheckedStarts: ProblemFinder = ({ snapshot, now }) =>
  [...snapshot.machines.values()].flatMap(({ id, uncheckedStarts = [] }) =>
    uncheckedStarts.flatMap(({ unit, hasSnapshots }) => {
      const { backup, directories } = snapshot.assignments.get(unit)?.get(id) ?? {};
      const common = { subject: unit, units: [unit], machines: [id] };
      if (directories !== undefined)
        return {
          ...common,
          title: `${unit} may run without its data`,
          why: `${shortList(directories)} was deleted or replaced while the unit was in use, and systemd creates a missing directory again.`,
          remedy: `Stop the unit, put its data back, and start it. If the present data are the right ones, keep them: musterctl restart ${unit}`,
        };
      if (backup?.unit !== unit) return [];
      if (hasSnapshots)
        return {
          ...common,
          title: `${unit} may have started empty, although it has older snapshots`,
          why: 'Its storage could not be asked at its start, or a directory was replaced with one that is not proven to be a complete copy. A restore passes over all snapshots since then.',
          remedy: [
            `If the present data are the right ones, keep them. That loses nothing: musterctl data accept ${unit}`,
            `Otherwise, see the snapshots: musterctl data list ${unit}`,
            ...wayBackOf(snapshot, unit, now)
              .filter(({ code }) => code === 'restore')
              .map(wayBackLine),
          ].join('\n'),
        };
      return {
        ...common,
        title: `${unit} may have started empty, and may have older snapshots`,
        why: `${id} cannot read its storage, and keeps trying.`,
        remedy: `See why: musterctl data list ${unit}`,
      };
    }),
  );
