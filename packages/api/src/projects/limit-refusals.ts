import { dueUnitWrites, firstFewSentences, templateOf } from '@muster/core';
import { confineUnit, projectLimitsIn } from '@muster/core/confinement';
import { unitFilesInUse, withLastGoodFiles } from '../limits/live-files.ts';
import { quotaRefusals, quotaUsageOfFiles } from '../limits/quota.ts';
import { unconfinedUnitProblem } from '../limits/violations.ts';
import type { RevisionDraft } from './draft.ts';
import { unitFilesOfRevision } from './wanted-units.ts';

/** Returns why a draft exceeds its project's limits, or uses a confined project's resources. */
export function limitRefusals(draft: RevisionDraft): string[] {
  const { snapshot, limits, wanted, next, due } = draft;
  if (!next.isNeeded) return [];
  const units = limits === null ? due : [...due, ...lateInstances(draft)];
  const written = units.map(({ name, hash }) => ({ name, text: wanted.files.get(hash) ?? '' }));
  if (limits === null) {
    const owners = projectLimitsIn(snapshot);
    return firstFewSentences(
      written.flatMap((unit) => unconfinedUnitProblem(owners, unit) ?? []),
      String,
    );
  }
  // An instance that has left the directory, but is not pruned, gets the file of its template too.
  const ofUnlisted = written
    .filter(({ name }) => !wanted.units.has(name))
    .flatMap(({ name, text }) => confineUnit(name, text, limits, null).refusals)
    .map(({ unit, message }) => `${unit} stays without --prune, and ${message}`);
  const live = unitFilesInUse(snapshot, limits.project);
  const listed = unitFilesOfRevision(wanted.units, wanted.files).map(({ name, file }) => ({
    name,
    text: file,
  }));
  return [
    ...firstFewSentences(ofUnlisted, String),
    ...quotaRefusals(limits, {
      before: quotaUsageOfFiles(live),
      during: quotaUsageOfFiles([...live, ...withLastGoodFiles(snapshot, written)]),
      after: quotaUsageOfFiles(listed),
    }),
  ];
}

/**
 * Until the switch, the leader can still create instances of the last revision. Those that the new
 * one neither lists nor prunes then get the new file of their template.
 */
function lateInstances({
  snapshot,
  project,
  last,
  next,
}: RevisionDraft): { name: string; hash: string }[] {
  if (last === null) return [];
  return dueUnitWrites(snapshot, project, last).due.flatMap(({ name, current }) => {
    const template = next.units.get(templateOf(name) ?? '');
    const stays = !next.units.has(name) && (next.dropped.get(name) ?? 'never') === 'never';
    return current === null && stays && template !== undefined ? { name, hash: template.hash } : [];
  });
}
