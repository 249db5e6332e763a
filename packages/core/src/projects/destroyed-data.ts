import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { StickyPinWrite } from '../interfaces/unit-registry.ts';
import type { StickyPin } from '../model/pin.ts';
import { isUpgraded } from '../model/releases.ts';
import type { Unit } from '../model/unit.ts';
import { pinnedImagesIn, pinnedTagsIn } from '../quadlet/pinned-images.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { parseUnitName, templateOrName } from '../unit-file/unit-name.ts';
import { renamedUnitsOf } from './renamed-units.ts';

/** Notes in a sticky unit's pin which data stay behind, and whose they are. */
export function pinWriteBeforeDestroy(
  snapshot: ClusterSnapshot,
  unit: Unit,
  project: string | undefined,
): StickyPinWrite[] {
  const pin = snapshot.pins.get(unit.name);
  if (pin === undefined) return [];
  const { data } = unitFactsIn(snapshot, unit.name, unit.hash);
  const text = snapshot.files.get(unit.hash);
  const pinnedTags = isUpgraded(snapshot) ? pinnedImagesIn(text) : pinnedTagsIn(text);
  const areTagsNoted = (pin.pinnedTags ?? []).join() === pinnedTags.join();
  const [heir] = isUpgraded(snapshot) ? renamedUnitsOf(snapshot, unit.name).sort() : [];
  const isNoted = pin.project === project && pin.data?.join() === data.join() && pin.heir === heir;
  if (areTagsNoted && (data.length === 0 || isNoted)) return [];
  const { project: _project, heir: _heir, ...kept } = pin;
  const noted = {
    ...kept,
    ...(project && { project }),
    ...(heir && { heir }),
    data,
    ...(!areTagsNoted && { pinnedTags }),
  };
  return [{ unit: unit.name, pin: noted, expect: pin.modRevision }];
}

/**
 * Returns the pin that says where a unit's data are. If it has been created again after a rename,
 * that is the pin of the destroyed unit which had them last, and may have moved with them.
 */
export function latestPinOfData({ pins, units }: ClusterSnapshot, own: StickyPin): StickyPin {
  if (own.heir === undefined) return own;
  const createdAt = units.get(own.unit)?.createRevision ?? 0;
  const owners = new Set([own]);
  // The loop also visits the pins that it adds.
  for (const owner of owners) {
    const heir = pins.get(owner.heir ?? '');
    if (heir === undefined || units.has(heir.unit)) break;
    const isBetween = owner.modRevision <= heir.modRevision && heir.modRevision < createdAt;
    if (isBetween && heir.data?.join() === own.data?.join()) owners.add(heir);
  }
  return [...owners].at(-1) ?? own;
}

/**
 * Returns the pin of the destroyed unit whose data a new unit uses, as after a rename by hand or in
 * two deploys. Each instance and each project has its own data, even under the same path.
 */
export function pinOfDestroyedOwner(snapshot: ClusterSnapshot, name: string): StickyPin | null {
  const unit = snapshot.units.get(name);
  const paths = unit === undefined ? [] : unitFactsIn(snapshot, name, unit.hash).data;
  const isFormerOwner = (pin: StickyPin): boolean =>
    (pin.project === undefined || pin.project === (unit?.project?.name ?? pin.project)) &&
    parseUnitName(pin.unit).instance === parseUnitName(name).instance;
  const latest = paths
    .flatMap((path) => pinsByPath(snapshot).get(path) ?? [])
    .filter((pin) => templateOrName(pin.unit) !== templateOrName(name))
    .filter((pin) => snapshot.units.has(pin.unit) || isFormerOwner(pin))
    .sort((a, b) => b.modRevision - a.modRevision);
  // Data that a unit is using are newer than those that another one has left.
  return latest.some((pin) => snapshot.units.has(pin.unit)) ? null : (latest[0] ?? null);
}

type PinsByPath = ReadonlyMap<string, readonly StickyPin[]>;

/** The scheduler asks for each pair of a unit and a machine, so the index is cached. */
const cache = new WeakMap<ClusterSnapshot, { revision: number; index: PinsByPath }>();

function pinsByPath(snapshot: ClusterSnapshot): PinsByPath {
  const cached = cache.get(snapshot);
  if (cached?.revision === snapshot.revision) return cached.index;
  const index = new Map<string, StickyPin[]>();
  for (const pin of snapshot.pins.values()) {
    const hash = snapshot.units.get(pin.unit)?.hash;
    const paths = hash === undefined ? pin.data : unitFactsIn(snapshot, pin.unit, hash).data;
    for (const path of paths ?? []) index.getOrInsert(path, []).push(pin);
  }
  cache.set(snapshot, { revision: snapshot.revision, index });
  return index;
}
