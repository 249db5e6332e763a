import { hash as hashOf } from 'node:crypto';
import { withOwnBundles } from '@muster/core/files/bundle-lines';
import { isComposeSecret } from '@muster/core/model/credential';
import { isOnceJobDone } from '@muster/core/model/job-run';
import type { RevisionContent } from '@muster/core/model/project';
import { isUpgraded } from '@muster/core/model/releases';
import type { Unit } from '@muster/core/model/unit';
import { maxUnavailableCount } from '@muster/core/options/availability';
import { lacksHealthCheck } from '@muster/core/options/health-check';
import { parseRequirements } from '@muster/core/options/requirements';
import { isLoadedUnitRolled } from '@muster/core/projects/loaded-daemons';
import { describeUnitOwner } from '@muster/core/projects/pending-writes';
import type { DueUnitWrite } from '@muster/core/projects/pending-writes';
import { findRenamedJobs } from '@muster/core/projects/renamed-jobs';
import { UnitFileSyntaxError } from '@muster/core/runtime/errors';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import { unitFactsOf, jobRunContentHash } from '@muster/core/unit-facts/unit-facts';
import { changedOptions, isChangedInPlace, needsRestart } from '@muster/core/unit-file/compare';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { PlannedUnitChangeBody } from '@muster/protocol/bodies';
import type { RevisionDraft } from './draft.ts';
import { withStoppedDependents } from './stopped-dependents.ts';
import { unitCredentialWarnings } from '../credentials/credential-uses.ts';

const nothing = {
  isAdopted: false,
  isRestarted: false,
  isGlobal: false,
  atOnce: null,
  isFirst: false,
  options: [],
  byHand: null,
  placement: null,
  warnings: [],
} as const;

const addedByHand = 'added by hand';
const keptByHand = 'unmanaged since the restore';
const handVerbs = { inactive: 'unloaded', loaded: 'stopped', launched: 'started' } as const;

/** Describes what a draft would do to each unit, but not where units would go. Pure. */
export function describeUnitChanges(draft: RevisionDraft): PlannedUnitChangeBody[] {
  const { snapshot, project, next, due, blocked } = draft;
  const changes = new Map<string, PlannedUnitChangeBody>();
  const sizes = groupSizes(draft);
  for (const unit of due) {
    const { name, current, hash, desiredState } = unit;
    const isSame = current?.hash === hash && current.desiredState === desiredState;
    const isKept = keptCopiesOf(snapshot, name).length > 0;
    if (!isSame || isKept || next.adopted.has(name)) changes.set(name, written(draft, unit, sizes));
  }
  const isDue = new Set(due.map(({ name }) => name));
  const destroyed = new Set(draft.destroyed);
  const own = [...snapshot.units.values()].filter((unit) => unit.project?.name === project.name);
  for (const unit of new Set([...next.units.keys(), ...own.map(({ name }) => name)])) {
    if (changes.has(unit) || blocked.has(unit)) continue;
    const from = snapshot.units.get(unit)?.desiredState ?? null;
    const common = { unit, ...nothing, from, to: from };
    const byHand = isDue.has(unit) ? null : changeByHand(draft, unit);
    if (destroyed.has(unit)) changes.set(unit, { ...common, action: 'destroy', to: null });
    else if (next.dropped.has(unit)) changes.set(unit, { ...common, action: 'leave' });
    else if (byHand !== null) changes.set(unit, { ...common, action: 'keep', byHand });
  }
  const noted = withOnceNotes(draft, [...changes.values()]);
  return withStoppedDependents(snapshot, noted).sort((a, b) => (a.unit < b.unit ? -1 : 1));
}

/** Hashes the actions of a plan, so that an apply can detect a change. Placement is left out. */
export function hashPlanActions(
  { project, due }: RevisionDraft,
  changes: readonly PlannedUnitChangeBody[],
): string {
  const hashes = new Map(due.map(({ name, current, hash }) => [name, [current?.hash, hash]]));
  const acts = changes
    .filter(({ action }) => action !== 'keep' && action !== 'leave')
    .map(({ unit, from, to, isAdopted, isRestarted }) => [
      unit,
      from,
      to,
      isAdopted,
      // A loaded unit is restarted if it runs, which its socket can change at any time.
      isRestarted && to !== 'loaded',
      hashes.get(unit),
    ]);
  return hashOf('sha1', JSON.stringify([project.name, acts])).slice(0, 7);
}

function written(
  draft: RevisionDraft,
  due: DueUnitWrite,
  sizes: ReadonlyMap<string, number>,
): PlannedUnitChangeBody {
  const { snapshot, reader, wanted, next } = draft;
  const { name, current, hash, desiredState } = due;
  const text = wanted.files.get(hash) ?? '';
  const { isGlobal, warnings } = reader.check(name, text);
  const willBeSet = (secret: string): boolean =>
    (draft.request.undo === undefined && isComposeSecret(secret)) ||
    (wanted.secrets ?? []).some((each) => each.name === secret);
  const unset =
    desiredState === 'inactive' ? [] : unitCredentialWarnings(snapshot, name, text, willBeSet);
  const isAdopted = next.adopted.has(name);
  // A hand-added instance stays, so it is reported only if it loses a file of its own.
  const byHand = isAdopted ? null : changeByHand(draft, name, hash);
  const after = fileOf(draft, hash);
  const common = {
    unit: name,
    ...nothing,
    from: current?.desiredState ?? null,
    to: desiredState,
    isAdopted,
    isGlobal,
    ...(next.dropped.has(name) && { isLeft: true as const }),
    byHand: byHand === addedByHand ? null : byHand,
    warnings: current?.hash === hash ? unset : [...warnings, ...unset],
  };
  if (current === null) return { ...common, action: 'create' };
  const older = hashesInUse(draft, current)
    .filter((each) => each !== hash)
    .map((each) => fileOf(draft, each));
  const restarting = older.find((file) => needsRestart(file, after));
  const options = changedOptions(
    withOwnBundles(restarting ?? older[0] ?? after),
    withOwnBundles(after),
  );
  const staysLaunched = current.desiredState === 'launched' && desiredState === 'launched';
  const isRolled = staysLaunched || isLoadedUnitRolled(snapshot, due, unitFactsOf(name, text));
  const staysUp = restarting && isUpgraded(snapshot) && isChangedInPlace(name, restarting, after);
  if (restarting === undefined || !isRolled || staysUp)
    return { ...common, action: 'update', options };
  const { maxUnavailable } = parseRequirements(after, name).requirements.availability;
  const size = isGlobal ? snapshot.assignments.get(name)?.size : sizes.get(templateOf(name) ?? '');
  const atOnce = maxUnavailableCount(maxUnavailable, size ?? 1);
  const check = lacksHealthCheck(after, name) ? { lacksCheck: true as const } : {};
  return { ...common, action: 'update', options, isRestarted: true, ...check, atOnce };
}

/** Returns the files that the copies run, which may be old after a restore or failed rollout. */
function hashesInUse({ snapshot }: RevisionDraft, { name, hash }: Unit): string[] {
  const kept = keptCopiesOf(snapshot, name);
  const copies = kept.length > 0 ? kept : [...(snapshot.assignments.get(name)?.values() ?? [])];
  return copies.length === 0 ? [hash] : [...new Set(copies.map((copy) => copy.hash))].sort();
}

/** A stored file that cannot be read counts as empty, so that every option is shown as changed. */
function fileOf({ snapshot, wanted, reader }: RevisionDraft, hash: string): UnitFile {
  const parsed = reader.read(wanted.files.get(hash) ?? snapshot.files.get(hash) ?? '');
  return parsed instanceof UnitFileSyntaxError ? { options: [] } : parsed.file;
}

/** Maps each template to the number of launched instances that it would have. */
function groupSizes({ snapshot, due }: RevisionDraft): ReadonlyMap<string, number> {
  const all = new Map(
    [...snapshot.units.values(), ...due].map((unit) => [unit.name, unit.desiredState]),
  );
  const sizes = new Map<string, number>();
  for (const [name, desiredState] of all) {
    const template = desiredState === 'launched' ? templateOf(name) : null;
    if (template !== null) sizes.set(template, (sizes.get(template) ?? 0) + 1);
  }
  return sizes;
}

/**
 * Describes how a unit was changed by hand since the last revision, or returns null.
 * @param hash - the file that the unit is about to get. A copy kept with this file loses nothing.
 */
export function changeByHand(
  {
    snapshot,
    project,
    last,
    next,
  }: Pick<RevisionDraft, 'snapshot' | 'project' | 'last'> & { readonly next: RevisionContent },
  name: string,
  hash?: string,
): string | null {
  const unit = snapshot.units.get(name);
  const listed = last?.units.get(name);
  const kept = keptCopiesOf(snapshot, name);
  if (kept.length > 0) return kept.every((copy) => copy.hash === hash) ? null : keptByHand;
  if (listed === undefined) {
    const template = last?.units.get(templateOf(name) ?? '');
    if (unit === undefined || template === undefined || next.units.has(name)) return null;
    if (unit.hash !== template.hash) return `replaced by ${unit.origin.by}`;
    return template.isCounted === true ? addedByHand : null;
  }
  if (listed.since > project.written || project.unwritten.includes(name)) return null;
  if (unit === undefined) return 'destroyed by hand';
  if (unit.project?.name !== project.name) return describeUnitOwner(unit);
  const isLoaded = listed.desiredState === 'inactive' && unit.desiredState === 'loaded';
  const verb = isLoaded ? 'loaded' : handVerbs[unit.desiredState];
  const verbs = [
    ...(unit.hash === listed.hash ? [] : ['replaced']),
    ...(unit.desiredState === listed.desiredState ? [] : [verb]),
  ];
  return verbs.length === 0 ? null : `${verbs.join(' and ')} by ${unit.origin.by}`;
}

/** Adds to a plan's changes the warnings about jobs that will not run, or will run again. */
function withOnceNotes(
  draft: RevisionDraft,
  changes: readonly PlannedUnitChangeBody[],
): PlannedUnitChangeBody[] {
  const hashes = new Map(draft.due.map(({ name, hash }) => [name, hash]));
  const jobs = findRenamedJobs(draft.snapshot, draft.project, draft.next, draft.wanted.files);
  const inherited = new Map(jobs.map(({ name, run }) => [name, run]));
  let followers: ReadonlyMap<string, string> | undefined;
  return changes.map((change) => {
    const { unit, to, warnings } = change;
    const text = draft.wanted.files.get(hashes.get(unit) ?? '');
    if (to !== 'launched' || text?.includes('Type=oneshot') !== true) return change;
    const warned = (warning: string) => ({ ...change, warnings: [...warnings, warning] });
    const facts = unitFactsOf(unit, text);
    const runs = facts.isOnce ? draft.snapshot.runs.get(unit)?.runs : undefined;
    const content = jobRunContentHash(draft.snapshot, unit, facts);
    const own = runs?.findLast((each) => each.content === content);
    const old = inherited.get(unit);
    const run = old !== undefined && old.id > (own?.id ?? 0) ? old : own;
    const skipped = { isRestarted: false, skipsRun: true, atOnce: null } as const;
    if (old !== undefined && run === old && (old.outcome === 'open' || isOnceJobDone(old.outcome)))
      return { ...change, ...skipped };
    if (run !== undefined && run.outcome !== 'open') {
      const how = isOnceJobDone(run.outcome) ? 'has run before' : 'has failed before';
      const warning = `this content ${how}, and with Once=yes only \`musterctl restart ${unit}\` runs it again`;
      return { ...warned(warning), ...skipped };
    }
    const isFirstRun = facts.isOnce && run === undefined;
    const { restore } = draft.snapshot;
    const isFirstSinceRestore =
      restore?.fileHash != null && (draft.last?.createRevision ?? 0) < restore.firstRevision;
    // A machine may keep the job with this file since the restore, so that its result counts.
    const isKept = keptCopiesOf(draft.snapshot, unit).some(({ hash }) => hash === hashes.get(unit));
    if (isFirstRun && isFirstSinceRestore && !isKept) {
      const warning = `the cluster was restored from a backup of ${new Date(restore.savedAt).toISOString()}: if this job has run since, it runs again`;
      return warned(warning);
    }
    if (!facts.mayRunAgainUnasked) return change;
    followers ??= followersOf(draft);
    const follower = followers.get(unit) ?? facts.order.before.find((u) => draft.next.units.has(u));
    if (follower === undefined) return change;
    const warning = `${follower} comes after it, and it runs again at each reboot, move or failover: Once=yes in [X-Fleet] runs it once for each content, and Once=no says that it may be repeated`;
    return warned(warning);
  });
}

/** Maps each unit to a unit of the project that names it in `After=`. */
function followersOf({ wanted }: RevisionDraft): ReadonlyMap<string, string> {
  const followers = new Map<string, string>();
  for (const [name, { hash }] of wanted.units) {
    const text = wanted.files.get(hash);
    if (text?.includes('After=') !== true) continue;
    for (const earlier of unitFactsOf(name, text).order.after)
      if (!followers.has(earlier)) followers.set(earlier, name);
  }
  return followers;
}
