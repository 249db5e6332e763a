import { mayHaveBundles } from '@muster/core/files/bundle-section';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Digest } from '@muster/core/model/bundle';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName, parseUnitName } from '@muster/core/unit-file/unit-name';
import { isRecent } from './finder.ts';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

/** The grace period in which a newly registered machine announces its bundles. */
const announcingMs = 10_000;

/** The grace period in which a replica fetches a bundle. It grows with the size of the bundle. */
const fetchingMs = (bytes: number): number => 60_000 + bytes / 2000;

/**
 * A bundle that a unit names, or that one of its copies still runs with. Bundles of earlier
 * revisions are not reported, because nobody could repair them.
 */
interface UsedBundle {
  readonly digest: Digest;
  readonly units: Set<string>;
  /** Where the bundle is mounted, such as `web@.service:/opt/shop`. */
  readonly places: Set<string>;
  /** When the oldest of these units or assignments was written, in ms since the epoch. */
  since: number;
}

export const findLostBundles: ProblemFinder = (evidence) => {
  const { bundleReplicas } = evidence.snapshot;
  if (bundleReplicas?.machines.some((id) => mayHaveMore(evidence, id))) return [];
  const lost = usedBundles(evidence.snapshot).filter((bundle) => !hasCopy(evidence, bundle));
  if (lost.length === 0) return [];
  const units = [...new Set(lost.flatMap((bundle) => [...bundle.units]))].sort();
  const groups = [...new Set(units.map(templateOrName))];
  const started = shortList(units.filter((unit) => !parseUnitName(unit).isTemplate));
  const absent = bundleReplicas?.machines.filter((id) => !evidence.snapshot.machines.has(id)) ?? [];
  const again = 'the same files again: musterctl apply DIRECTORY, or musterctl start FILE';
  return {
    title: `No machine has the files of ${shortList(groups)}`,
    why: `missing: ${placesOf(lost)}${started && `\ncannot start again: ${started}`}`,
    remedy:
      absent.length === 0 ? `Send ${again}` : `Bring back ${shortList(absent)}.\nOr send ${again}`,
    units,
    machines: absent,
  };
};

/** Finds under-replicated bundles. It lists no `units`, so it is not blamed for their failures. */
export const findUnderReplicatedBundles: ProblemFinder = (evidence) => {
  const { bundleReplicas, bundleCopies, bundles, machines } = evidence.snapshot;
  const used = usedBundles(evidence.snapshot).filter((bundle) => hasCopy(evidence, bundle));
  const lacks = (bundleReplicas?.machines ?? []).flatMap((id) => {
    if (mayHaveMore(evidence, id)) return [];
    const machine = machines.get(id);
    const isFetching = ({ digest, since }: UsedBundle): boolean =>
      machine !== undefined &&
      machine.lacksRoomForTrees !== true &&
      [since, machine.at].some((at) =>
        isRecent(evidence, at, fetchingMs(bundles.get(digest)?.bytes ?? 0)),
      );
    const lacked = used.filter(
      (bundle) => !bundleCopies.get(id)?.has(bundle.digest) && !isFetching(bundle),
    );
    return lacked.length === 0 ? [] : [{ id, lacked, ...reasonOf(evidence.snapshot, id) }];
  });
  const few = [...new Set(lacks.flatMap(({ lacked }) => lacked))];
  if (few.length === 0) return [];
  const count = few.length === 1 ? '1 upload has' : `${few.length} uploads have`;
  return {
    title: `${count} too few replicas`,
    why: lacks.map(({ id, lacked, why }) => `${id} ${why} ${placesOf(lacked)}`).join('\n'),
    remedy: [...new Set(lacks.map(({ remedy }) => remedy))].join('\n'),
    machines: lacks.map(({ id }) => id),
  };
};

function reasonOf({ machines }: ClusterSnapshot, id: string): { why: string; remedy: string } {
  const machine = machines.get(id);
  if (machine === undefined) {
    const remedy =
      'Bring it back. After 10 minutes it no longer counts as a replica of the uploads.';
    return { why: 'is down, and stores', remedy };
  }
  if (machine.lacksRoomForTrees === true) {
    const remedy = "Make room on the disk of musterd's state directory.";
    return { why: 'has no room for', remedy };
  }
  const remedy = 'If this lasts, the log of its musterd says why: journalctl -u musterd';
  return { why: 'has not yet fetched', remedy };
}

/** Whether a machine may have unannounced bundles, as it is rebooting or has just registered. */
function mayHaveMore(evidence: ProblemEvidence, id: string): boolean {
  const task = evidence.snapshot.maintenance.get(id)?.task;
  if (task?.type === 'reboot' && task.state === 'rebooting') return task.problem === undefined;
  return isRecent(evidence, evidence.snapshot.machines.get(id)?.at, announcingMs);
}

function hasCopy({ snapshot }: ProblemEvidence, { digest }: UsedBundle): boolean {
  for (const copies of snapshot.bundleCopies.values()) if (copies.has(digest)) return true;
  return false;
}

function placesOf(bundles: readonly UsedBundle[]): string {
  return shortList([...new Set(bundles.flatMap(({ places }) => [...places]))].sort());
}

function usedBundles(snapshot: ClusterSnapshot): UsedBundle[] {
  if (snapshot.bundles.size === 0) return [];
  const hashes = new Set(
    [...snapshot.files].flatMap(([hash, text]) => (mayHaveBundles(text) ? hash : [])),
  );
  const found = new Map<Digest, UsedBundle>();
  const note = (name: string, hash: string, since = 0): void => {
    if (!hashes.has(hash)) return;
    for (const { digest, destination, source } of unitFactsIn(snapshot, name, hash).bundles) {
      const bundle = found.get(digest) ?? { digest, units: new Set(), places: new Set(), since };
      bundle.units.add(name);
      bundle.places.add(`${templateOrName(name)}:${destination ?? source}`);
      bundle.since = Math.min(bundle.since, since);
      found.set(digest, bundle);
    }
  };
  for (const { name, hash, origin } of snapshot.units.values()) {
    note(name, hash, origin.at);
    for (const copy of snapshot.assignments.get(name)?.values() ?? []) {
      note(name, copy.hash, copy.at);
    }
  }
  return [...found.values()];
}
