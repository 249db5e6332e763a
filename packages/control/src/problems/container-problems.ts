import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import type { UnitState } from '@muster/core/model/unit-state';
import { unsupportedKeyReason } from '@muster/core/quadlet/podman-version';
import { mayBeQuadlet } from '@muster/core/quadlet/stored-text';
import { groupBy } from '@muster/core/runtime/group-by';
import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { keepVolumeAdvice, unkeptVolumesOf } from '../render/unkept-volumes.ts';
import type { ProblemFinder } from './finder.ts';

type Copy = Pick<UnitState, 'unit' | 'machine'>;

function statesOf({ states }: ClusterSnapshot): UnitState[] {
  return [...states.values()].flatMap((copies) => [...copies.values()]);
}

function affected(copies: readonly Copy[]): { units: string[]; machines: string[] } {
  return {
    units: [...new Set(copies.map(({ unit }) => unit))].sort(),
    machines: [...new Set(copies.map(({ machine }) => machine))].sort(),
  };
}

export const findUnkeptVolumes: ProblemFinder = ({ snapshot }) => {
  const losing = statesOf(snapshot).filter((state) => unkeptVolumesOf(snapshot, state).length > 0);
  return [...groupBy(losing, ({ unit }) => templateOrName(unit))].map(([subject, group]) => {
    const paths = [...new Set(group.flatMap((each) => unkeptVolumesOf(snapshot, each)))];
    return {
      subject,
      title: `${subject} loses the data in ${shortList(paths)} when it stops`,
      why: 'Its image declares that path as a VOLUME, and the unit mounts nothing exactly there.',
      remedy: `${keepVolumeAdvice(group[0].unit, paths[0] ?? '')}. If they may be lost, add Tmpfs=${paths[0]}.`,
      ...affected(group),
    };
  });
};

/** Finds image names that stand for several images within one project, template or global unit. */
export const findDifferingImages: ProblemFinder = ({ snapshot }) => {
  const ownerOf = (unit: string): string =>
    snapshot.units.get(unit)?.project?.name ?? templateOrName(unit);
  const running = statesOf(snapshot).flatMap((state) =>
    state.container ? { ...state, ...state.container } : [],
  );
  // An image has another id on each architecture.
  const groups = groupBy(running, ({ unit, image, machine }) =>
    [ownerOf(unit), image, snapshot.machines.get(machine)?.architecture].join(' '),
  );
  return [...groups].flatMap(([subject, group]) => {
    const byId = groupBy(group, ({ imageId }) => imageId);
    if (byId.size < 2 || group.some((copy) => isAboutToRestart(snapshot, copy))) return [];
    const lines = [...byId].map(([id, copies]) => {
      const { units, machines } = affected(copies);
      return `${escapeControls(id.slice(0, 12))}: ${shortList(units)} on ${shortList(machines, 2)}`;
    });
    return {
      subject,
      title: `${ownerOf(group[0].unit)} runs different images as ${escapeControls(group[0].image)}`,
      why: lines.sort().join('\n'),
      remedy:
        'Write an exact version or a digest in Image=. Or give all the newest image, which restarts them: musterctl apply --pull DIRECTORY',
      ...affected(group),
    };
  });
};

function isAboutToRestart(
  snapshot: ClusterSnapshot,
  { unit: name, machine, answers }: UnitState,
): boolean {
  const unit = snapshot.units.get(name);
  const assignment = snapshot.assignments.get(name)?.get(machine);
  if (unit === undefined || assignment === undefined) return true;
  return waitsForTurn(unit, assignment) || answers < assignment.modRevision;
}

/** Finds units on machines whose podman ignores or refuses one of their keys. */
export const findUnsupportedKeys: ProblemFinder = ({ snapshot }) => {
  const found: (Copy & { reason: string })[] = [];
  for (const [unit, copies] of snapshot.assignments) {
    for (const { machine, hash } of copies.values()) {
      const podman = snapshot.machines.get(machine)?.podman;
      if (podman === undefined || !mayBeQuadlet(snapshot.files.get(hash) ?? '')) continue;
      const { laterQuadletKeys } = unitFactsIn(snapshot, unit, hash).requirements;
      const reason = unsupportedKeyReason(laterQuadletKeys, podman);
      if (reason !== null) found.push({ unit, machine, reason });
    }
  }
  return [...groupBy(found, ({ unit }) => templateOrName(unit))].map(([subject, group]) => ({
    subject,
    title: `podman is too old for ${subject} on ${shortList(affected(group).machines, 2)}`,
    why: `${group[0].machine} ${group[0].reason}.`,
    remedy: 'Upgrade podman there, move the unit, or remove the line.',
    ...affected(group),
  }));
};
