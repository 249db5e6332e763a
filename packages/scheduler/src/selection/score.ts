import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { meetsMetadataTest, metadataValue } from '@muster/core/options/metadata-expression';
import type { Preferences, SpreadPreference } from '@muster/core/options/preferences';
import { isRolledOut, currentProjectRevision } from '@muster/core/projects/pending-writes';
import { previousDataOwners } from '@muster/core/projects/renamed-units';
import { unsupportedKeyReason } from '@muster/core/quadlet/podman-version';
import { newerPinNotes } from '@muster/core/status/noted-records';
import { isSurgeName, withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { addCount } from '../collections/counts.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { describeLoad, loadOf } from '../hosts/load.ts';
import { holderOf } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';

/**
 * How well a machine suits a unit that it can take. The fields are compared in this order, and
 * smaller is better. If all are equal, the smaller machine id wins. Every choice between machines
 * uses this score.
 */
export interface HostScore {
  readonly host: Host;
  /** The index of this machine among those where the unit failed, earliest first, or else -1. */
  readonly failedOn: number;
  /** 0 if a copy of the unit runs there, 1 if other units are being evicted for it, or else 2. */
  readonly existingCopy: number;
  /** The negated count of units there whose `MachineOf=` names this unit, and so need it there. */
  readonly followers: number;
  /** 1 if musterd cannot write to a disk there, or the encrypted tunnel cuts the machine off. */
  readonly fault: number;
  /** 1 if its podman is too old for a key of the unit, or of a unit that follows it. */
  readonly podman: number;
  /** 1 if a rollout has planned the unit for another machine. */
  readonly unplanned: number;
  /** The number of unmet `PreferMetadata=` and met `AvoidMetadata=` conditions. */
  readonly preference: number;
  /** The number of units there that match `AvoidUnits=`. */
  readonly avoidedUnits: number;
  /**
   * The number of units of its group on machines with the same value of the `Spread=` key. Infinity
   * if the machine does not have the key.
   */
  readonly spread: number;
  /** 1 if the unit is being moved, and would have to move again when this machine reboots. */
  readonly reboot: number;
  /** The load by `loadOf`. It is negative if units are packed, so that the fullest machine wins. */
  readonly load: number;
}

interface Scored {
  readonly unit: UnitSpec;
  /** Machines on which the unit has failed, the latest last. */
  readonly failedOn?: readonly string[];
  /** The machine that a rollout has planned for the unit. See `rolloutPlannedMachine`. */
  readonly planned?: string | undefined;
  /** The machines that wait for a reboot. Only moves set this. */
  readonly toReboot?: ReadonlySet<string>;
  readonly existingCopyOn?: (host: Host) => HostScore['existingCopy'];
}

export interface HostScorer {
  /** The score of the host in its current state. */
  readonly of: (host: Host) => HostScore;
  /** Whether `of(host)` beats this score. Faster than `of`, as the first field usually decides. */
  readonly isBetter: (host: Host, than: HostScore) => boolean;
  /**
   * The best possible score apart from load and id. A search can stop at a host that reaches it. It
   * is valid until a unit is placed.
   */
  readonly optimum: Omit<HostScore, 'host' | 'load'>;
}

/** A field of the score that can differ between hosts for this unit. Others are not computed. */
interface ScoreTerm {
  readonly name: keyof HostScorer['optimum'];
  readonly on: (host: Host) => number;
  readonly optimum: () => number;
}

/** The value of each field that does not apply to a unit. */
export const neutralScore: HostScorer['optimum'] = {
  failedOn: -1,
  existingCopy: 2,
  unplanned: 0,
  followers: 0,
  fault: 0,
  podman: 0,
  preference: 0,
  avoidedUnits: 0,
  spread: 0,
  reboot: 0,
};

export function scorerFor(model: Model, unit: Scored): HostScorer {
  const terms = termsFor(model, unit);
  const { toReboot } = unit;
  if (toReboot !== undefined && toReboot.size > 0) {
    terms.push({ name: 'reboot', on: ({ id }) => (toReboot.has(id) ? 1 : 0), optimum: () => 0 });
  }
  const load = hostLoadScorer(model.snapshot);
  const computeTerms = (of: (term: ScoreTerm) => number): HostScorer['optimum'] => {
    const found: Record<ScoreTerm['name'], number> = { ...neutralScore };
    for (const term of terms) found[term.name] = of(term);
    return found;
  };
  return {
    of: (host) => ({ host, load: load(host), ...computeTerms(({ on }) => on(host)) }),
    isBetter: (host, than) => {
      for (const { name, on } of terms) {
        const value = on(host);
        if (value !== than[name]) return value < than[name];
      }
      return compareLoad({ host, load: load(host) }, than) < 0;
    },
    optimum: computeTerms(({ optimum }) => optimum()),
  };
}

function termsFor(
  model: Model,
  { unit, failedOn = [], existingCopyOn, planned }: Scored,
): ScoreTerm[] {
  const { index, hosts } = model;
  const { preferences } = unit.requirements;
  const terms: ScoreTerm[] = [];
  if (failedOn.length > 0) {
    terms.push({ name: 'failedOn', on: ({ id }) => failedOn.indexOf(id), optimum: () => -1 });
  }
  if (existingCopyOn !== undefined) {
    terms.push({ name: 'existingCopy', on: existingCopyOn, optimum: () => 0 });
  }
  const followers = followersOf(unit, model);
  if (followers !== null) {
    const on = (host: Host): number => -(followers.get(host) ?? 0);
    terms.push({ name: 'followers', on, optimum: () => -Math.max(...followers.values()) });
  }
  const fault = ({ machine }: Host): number =>
    machine.diskProblem === undefined && !machine.tunnel?.isCutOff ? 0 : 1;
  terms.push({ name: 'fault', on: fault, optimum: () => 0 });
  const keys = [unit.name, ...(model.affinity.followers.get(unit.name) ?? [])].flatMap(
    (name) =>
      (name === unit.name ? unit : model.specs.get(name))?.requirements.laterQuadletKeys ?? [],
  );
  if (keys.length > 0) {
    const on = ({ machine }: Host): number =>
      unsupportedKeyReason(keys, machine.podman) === null ? 0 : 1;
    terms.push({ name: 'podman', on, optimum: () => 0 });
  }
  if (planned !== undefined) {
    terms.push({ name: 'unplanned', on: ({ id }) => (id === planned ? 0 : 1), optimum: () => 0 });
  }
  if (preferences === null) return terms;
  const { prefer, avoid, spread } = preferences;
  if (prefer.length + avoid.length > 0) {
    const on = (host: Host): number => unmet(preferences, host);
    const optimum = (): number => index.minimum(JSON.stringify([prefer, avoid]), on);
    terms.push({ name: 'preference', on, optimum });
  }
  if (preferences.avoidUnits.length > 0) {
    const avoided = index.groupCounts.ofPatterns(preferences.avoidUnits);
    const on = (host: Host): number => avoided.on(host);
    terms.push({ name: 'avoidedUnits', on, optimum: () => avoided.minimum(hosts.size) });
  }
  if (spread !== null) {
    const spreads = spreadScorer(unit, spread, model);
    if (spreads !== null) terms.push({ name: 'spread', ...spreads });
  }
  return terms;
}

/** Returns the function that computes `HostScore.load`, by which `HostIndex` sorts the hosts. */
export function hostLoadScorer(snapshot: Model['snapshot']): (host: Host) => number {
  return isPackingPolicy(snapshot) ? (host) => -loadOf(host) : loadOf;
}

/** Returns a negative number if `a` is better. */
export function compareScores(a: HostScore, b: HostScore): number {
  return compareIgnoringLoad(a, b) || compareLoad(a, b);
}

function compareLoad(
  a: Pick<HostScore, 'host' | 'load'>,
  b: Pick<HostScore, 'host' | 'load'>,
): number {
  return a.load - b.load || (a.host.id < b.host.id ? -1 : 1);
}

/** Like `compareScores`, but without load and id. */
export function compareIgnoringLoad(a: HostScorer['optimum'], b: HostScorer['optimum']): number {
  return (
    a.failedOn - b.failedOn ||
    a.existingCopy - b.existingCopy ||
    a.followers - b.followers ||
    a.fault - b.fault ||
    a.podman - b.podman ||
    a.unplanned - b.unplanned ||
    a.preference - b.preference ||
    a.avoidedUnits - b.avoidedUnits ||
    // Infinity minus Infinity is NaN. Such hosts are equal.
    a.spread - b.spread ||
    a.reboot - b.reboot
  );
}

/**
 * Returns the host with the best score, or null if none can take the unit.
 * @param hosts - lists that are each sorted by load; those with a smaller `existingCopy` first
 * @param takes - whether a host can take the unit; called only if it would be the best so far
 */
export function bestHost(
  hosts: readonly Iterable<Host>[],
  { of, isBetter, optimum }: HostScorer,
  takes: (host: Host) => boolean,
): Host | null {
  let best: HostScore | null = null;
  for (const some of hosts) {
    for (const host of some) {
      if (best !== null && !isBetter(host, best)) continue;
      if (!takes(host)) continue;
      const score = of(host);
      if (compareIgnoringLoad(score, optimum) <= 0) return host;
      best = score;
    }
  }
  return best?.host ?? null;
}

/** Counts the units on each host whose `MachineOf=` names this unit. Null if there are none. */
function followersOf({ name }: UnitSpec, { affinity, index }: Model): Map<Host, number> | null {
  const counts = new Map<Host, number>();
  for (const follower of affinity.followers.get(name) ?? []) {
    for (const host of index.hostsOf(follower)) addCount(counts, host, 1);
  }
  return counts.size === 0 ? null : counts;
}

/** Tells users why the machine was chosen. Call it before the unit is placed there. */
export function scoreReason(model: Model, unit: UnitSpec, host: Host): string {
  const predecessors = previousDataOwners(model.snapshot, unit.name);
  if (predecessors.length > 0) return `the data of ${predecessors.join(', ')} are there`;
  if (
    unit.requirements.isSticky &&
    newerPinNotes(model.snapshot).get(unit.name)?.machine === host.id
  )
    return 'its data are there';
  const load = describeLoad(host);
  const byLoad = `${isPackingPolicy(model.snapshot) ? 'fullest' : 'least loaded'}${load === null ? '' : ` (${load})`}`;
  const by = [
    ...(followersOf(unit, model)?.has(host) === true ? ['beside what follows it'] : []),
    ...(unit.requirements.preferences === null ? [] : ['by its preferences']),
  ];
  return [...by, byLoad].join(', then ');
}

export function isPackingPolicy({ policy }: Model['snapshot']): boolean {
  return policy?.placement === 'pack';
}

function unmet({ prefer, avoid }: Preferences, { metadata }: Host): number {
  let count = 0;
  for (const test of prefer) if (!meetsMetadataTest(test, metadata)) count += 1;
  for (const test of avoid) if (meetsMetadataTest(test, metadata)) count += 1;
  return count;
}

/** Scores hosts for `Spread=`. Null if the unit has no group to be spread with. */
function spreadScorer(
  { name }: UnitSpec,
  spread: SpreadPreference,
  { index }: Model,
): Pick<ScoreTerm, 'on' | 'optimum'> | null {
  const template = templateOf(name);
  if (spread.units.length === 0 && template === null) return null;
  const group =
    spread.units.length > 0 || template === null
      ? index.groupCounts.ofPatterns(spread.units)
      : index.groupCounts.ofTemplate(template);
  const counts = group.by(spread.key);
  return {
    on: (host) => {
      const value = metadataValue(host.metadata, spread.key);
      return value === undefined ? Infinity : (counts.get(value) ?? 0);
    },
    optimum: () => {
      let optimum = Infinity;
      for (const value of index.valuesOf(spread.key)) {
        optimum = Math.min(optimum, counts.get(value) ?? 0);
      }
      return optimum;
    },
  };
}

/**
 * Returns the machine that the preview of a project's unfinished rollout chose for the unit. For a
 * surge copy, that is the machine of its instance.
 */
export function rolloutPlannedMachine(snapshot: ClusterSnapshot, name: string): string | undefined {
  if (isSurgeName(name)) return holderOf(snapshot, withoutSurgePrefix(name))?.machine;
  for (const project of snapshot.projects.values()) {
    if (isRolledOut(project)) continue;
    const machine = currentProjectRevision(snapshot, project)?.planned?.get(name);
    if (machine !== undefined) return machine;
  }
  return undefined;
}
