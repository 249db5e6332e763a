import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { JobRun, JobRuns } from '../model/job-run.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import { isUpgraded } from '../model/releases.ts';
import { jobRunContentHash, unitFactsIn } from '../unit-facts/unit-facts.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';
import { lastCompletedRevision } from './rollout-scope.ts';

/** A job with `Once=yes` that a revision has under a new name, with the same content. */
export interface RenamedJob {
  readonly name: string;
  readonly oldName: string;
  /** The latest run of that content under the old name, if there was one. */
  readonly run: JobRun | undefined;
}

/**
 * Pairs the new jobs of a revision with those that it has dropped, one to one. The pairs come from
 * the stored revisions, so the plan and each step of any leader get the same ones.
 * @param files - the texts of the revision's units
 */
export function findRenamedJobs(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: Pick<ProjectRevision, 'number' | 'units'>,
  files = snapshot.files,
): RenamedJob[] {
  if (!isUpgraded(snapshot)) return [];
  const lastDone = lastCompletedRevision(project, revision);
  const earlier = [...(snapshot.projectRevisions.get(project.name)?.values() ?? [])]
    .filter(({ number }) => number >= lastDone && number < revision.number)
    .sort((a, b) => a.number - b.number);
  const dropped = droppedJobs(snapshot, project, revision, earlier);
  if (dropped.size === 0) return [];

  return [...revision.units.keys()].sort().flatMap((name) => {
    const hash = revision.units.get(name)?.hash ?? '';
    const facts = unitFactsIn({ files }, name, hash);
    if (!facts.isOnce || dependsOnUnitName(files.get(hash) ?? '')) return [];
    const candidates = [...dropped].flatMap(([oldName, oldContent]) => {
      if (parseUnitName(oldName).instance !== parseUnitName(name).instance) return [];
      if (earlier.some(({ units }) => units.has(name) && units.has(oldName))) return [];
      const content = jobRunContentHash(snapshot, oldName, facts);
      const run = snapshot.runs.get(oldName)?.runs.findLast((each) => each.content === content);
      return run !== undefined || oldContent === content ? { name, oldName, run } : [];
    });
    const [latest] = candidates.sort((a, b) => (b.run?.id ?? 0) - (a.run?.id ?? 0));
    if (latest !== undefined) dropped.delete(latest.oldName);
    return latest ?? [];
  });
}

/** Returns the last content of each job that only the earlier revisions have. */
function droppedJobs(
  snapshot: ClusterSnapshot,
  project: Project,
  { units }: Pick<ProjectRevision, 'units'>,
  earlier: readonly ProjectRevision[],
): Map<string, string | null> {
  const jobs = new Map<string, string | null>();
  for (const [name, { hash }] of earlier.flatMap((each) => [...each.units])) {
    const stored = snapshot.units.get(name);
    if (units.has(name) || (stored !== undefined && stored.project?.name !== project.name))
      continue;
    const facts = unitFactsIn(snapshot, name, hash);
    if (facts.isOnce) jobs.set(name, facts.jobContent);
  }
  return jobs;
}

const reportingOption = /^(?:Description|Documentation|OnFailure|OnSuccess|SyslogIdentifier)=/;

/** Whether a specifier such as `%N` makes the same text another job under another name. */
function dependsOnUnitName(text: string): boolean {
  return text
    .split('\n')
    .some((line) => !reportingOption.test(line) && /%[nNpPjJfy]/.test(line.replaceAll('%%', '')));
}

/**
 * Returns the record with which a renamed job takes over the runs of its old name. It returns null
 * while the old run is open, and when the job has that result or a later run of its own.
 */
export function inheritedJobRuns(
  { runs }: Pick<ClusterSnapshot, 'runs'>,
  { name, oldName, run }: RenamedJob,
): JobRuns | null {
  if (run === undefined || run.outcome === 'open') return null;
  const record = runs.get(name);
  const own = record?.runs.findLast(({ content }) => content === run.content);
  // A machine that was cut off reports its result under the old name.
  const isReportedLate = own?.id === run.id && own.outcome === 'lost' && run.outcome !== 'lost';
  if (own !== undefined && !isReportedLate && (own.id >= run.id || own.outcome === 'open'))
    return null;
  const all = [...(record?.runs ?? []), ...(runs.get(oldName)?.runs ?? [])];
  const distinct = new Map(all.map((each) => [`${each.id} ${each.content}`, each]));
  const merged = [...distinct.values()].sort((a, b) => a.id - b.id);
  return { unit: name, runs: merged, modRevision: record?.modRevision ?? 0 };
}
