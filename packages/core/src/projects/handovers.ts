import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Handover, HandoverStep, ProjectRevision } from '../model/project.ts';
import type { Unit } from '../model/unit.ts';
import { maxUnavailableCount } from '../options/availability.ts';
import { isServing } from '../status/condition.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { templateOrName } from '../unit-file/unit-name.ts';
import { isDroppedByRevision } from './pending-writes.ts';

/**
 * Splits the handover on one machine into as many steps as the smallest template has instances. Old
 * units are rounded up and new ones down, so that each step frees enough room.
 */
export function splitHandoverStep(whole: HandoverStep): HandoverStep[] {
  const groupsIn = (names: readonly string[]): string[][] => [
    ...Map.groupBy(names.toSorted(), templateOrName).values(),
  ];
  const [ends, starts] = [groupsIn(whole.ends), groupsIn(whole.starts)];
  const count = Math.min(...[...ends, ...starts].map(({ length }) => length));
  const part = (groups: string[][], i: number, round: (share: number) => number): string[] =>
    groups.flatMap((names) =>
      names.slice(round((names.length * i) / count), round((names.length * (i + 1)) / count)),
    );
  return Array.from({ length: ends.length === 0 ? 0 : count }, (_, i) => ({
    ...whole,
    ends: part(ends, i, Math.ceil),
    starts: part(starts, i, Math.floor),
  }));
}

/** Returns a revision's handovers. If an older musterd stored none, units are paired by name. */
export function handoversOf(revision: ProjectRevision): readonly Handover[] {
  const { handovers, dropped, needRoom } = revision;
  if (handovers !== undefined || needRoom.length === 0) return handovers ?? [];
  const ends = [...dropped].filter(([, removal]) => removal === 'first').map(([name]) => name);
  return [{ steps: splitHandoverStep({ ends, starts: needRoom }) }];
}

/** The launched units on both sides of a handover, which share one `MaxUnavailable=`. */
interface HandoverWorkload {
  readonly old: readonly string[];
  readonly wanted: readonly string[];
  /** How many instances there were before the handover, or are wanted now if that is less. */
  readonly size: number;
}

/**
 * Returns the workload in which these units or their siblings make room for others. The handovers
 * of superseded revisions count too, because what they have destroyed may not be replaced yet.
 */
export function handoverWorkload(
  { units, projects, projectRevisions }: ClusterSnapshot,
  revision: ProjectRevision,
  names: readonly string[],
): HandoverWorkload {
  const revisions = projectRevisions.get(revision.project) ?? new Map<number, ProjectRevision>();
  const lastDone = projects.get(revision.project)?.done.at(-1) ?? 0;
  const own = new Set(names.map(templateOrName));
  const steps = [...revisions.values()]
    .flatMap((each) => (each.number > lastDone ? handoversOf(each) : []))
    .filter((each) => each.steps.some(({ ends }) => ends.some((n) => own.has(templateOrName(n)))))
    .flatMap((each) => each.steps);
  if (steps.length === 0) return { old: [], wanted: [], size: 0 };
  const groups = new Set(steps.flatMap((s) => [...s.ends, ...s.starts].map(templateOrName)));
  const isMember = (name: string): boolean => groups.has(templateOrName(name));
  const members = [...units.values()].filter(
    ({ name, desiredState }) => desiredState === 'launched' && isMember(name),
  );
  const isOld = (unit: Unit): boolean =>
    isDroppedByRevision(revision, unit) && revision.dropped.get(unit.name) !== 'never';
  const old = members.filter(isOld).map(({ name }) => name);
  const wanted = members.filter((unit) => !isOld(unit)).map(({ name }) => name);
  const ended = new Set(steps.flatMap(({ ends }) => ends));
  // An instance that a user has stopped or destroyed is not missed.
  const count = (all: Iterable<string>): number =>
    [...all].filter((name) =>
      units.has(name) ? units.get(name)?.desiredState === 'launched' : ended.has(name),
    ).length;
  const completed = [...(revisions.get(lastDone)?.units.keys() ?? [])].filter(isMember);
  // A revision does not list adopted units, nor the instances of a template without a count.
  const placed = steps.flatMap(({ ends, starts }) => (starts.length === 0 ? [] : ends));
  const size = count(completed) || count(new Set([...old.filter((n) => !ended.has(n)), ...placed]));
  return { old, wanted, size: Math.min(wanted.length, size) };
}

/** The downtime that a handover step causes, and what `MaxUnavailable=` allows. */
export interface HandoverDowntime {
  /** How many copies of one template or unit stop serving. */
  readonly cost: number;
  /** How many copies may be down. As in a rolling update, the new unit files decide that. */
  readonly allowed: number;
}

/**
 * Computes how many copies a step takes down, and how many it may.
 * @param wanted - the units of the revision and their files
 */
export function computeHandoverDowntime(
  snapshot: Pick<ClusterSnapshot, 'states' | 'units' | 'files'>,
  wanted: Pick<ProjectRevision, 'units'> & Pick<ClusterSnapshot, 'files'>,
  { ends, starts }: HandoverStep,
  sizeOf: (unit: string) => number,
): HandoverDowntime {
  const serving = (name: string): unknown[] =>
    [...(snapshot.states.get(name)?.values() ?? [])].filter(isServing);
  const groups = [...Map.groupBy(ends, templateOrName).values()];
  const cost = Math.max(0, ...groups.map((names) => names.flatMap(serving).length));
  const limits = starts.flatMap((name) => {
    const unit = wanted.units.get(name) ?? wanted.units.get(templateOrName(name));
    const facts = unitFactsIn(wanted, name, unit?.hash ?? '');
    if (facts.isOneshot && starts.length > 1) return [];
    const { maxUnavailable } = facts.requirements.availability;
    return maxUnavailableCount(maxUnavailable, Math.max(cost, sizeOf(name)));
  });
  const allowed = Math.min(...limits);
  const mayEndAtOnce = (name: string): boolean => {
    const facts = unitFactsIn(snapshot, name, snapshot.units.get(name)?.hash ?? '');
    return maxUnavailableCount(facts.requirements.availability.maxUnavailable, cost) >= cost;
  };
  // An undo cannot edit the files that it restores, so the outgoing files may allow the step too.
  const isAllowed = allowed > 0 && allowed < cost && ends.every(mayEndAtOnce);
  return { cost, allowed: isAllowed ? cost : allowed };
}

/** Returns a function that counts the instances of a template, or the copies of a global unit. */
export function makeInstanceCounter(
  { machines }: Pick<ClusterSnapshot, 'machines'>,
  wanted: Pick<ProjectRevision, 'units'> & Pick<ClusterSnapshot, 'files'>,
): (unit: string) => number {
  const launched = [...wanted.units].filter(([, unit]) => unit.desiredState === 'launched');
  const groups = Map.groupBy(launched, ([name]) => templateOrName(name));
  return (unit) =>
    unitFactsIn(wanted, unit, wanted.units.get(unit)?.hash ?? '').isGlobal
      ? machines.size
      : (groups.get(templateOrName(unit))?.length ?? 1);
}

/** Explains why a step exceeds `MaxUnavailable=` on its own, so waiting cannot help, or null. */
export function describeBudgetExcess(
  { ends, starts }: HandoverStep,
  { cost, allowed }: HandoverDowntime,
): string | null {
  if (cost <= allowed) return null;
  const what = cost === 1 ? ends[0] : `${cost} copies of ${templateOrName(ends[0] ?? '')} at once`;
  const file = templateOrName(starts[0] ?? '');
  return `${starts[0]} can start only after the end of ${what}, which its MaxUnavailable= does not allow: write MaxUnavailable=${cost} into ${file}, stop ${ends[0]} first, or let the two run side by side`;
}
