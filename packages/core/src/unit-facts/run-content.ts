import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import { unitFactsIn } from './unit-facts.ts';
import type { UnitFacts } from './unit-facts.ts';

type Records = Pick<ClusterSnapshot, 'runs' | 'files' | 'projectRevisions'>;

/**
 * Returns the `JobRun.content` for a job's file. A confined job that has run with another sandbox
 * keeps the content of that run, so that a change of its project's limits does not rerun it.
 */
export function jobRunContentHash(records: Records, unit: string, facts: UnitFacts): string | null {
  const { jobContent, ownContent } = facts;
  const runs = records.runs.get(unit)?.runs ?? [];
  if (ownContent === null || runs.length === 0) return jobContent;
  // The runs of older versions lack `ownContent`, but the revisions still have their files.
  const same = new Set([jobContent]);
  for (const revisions of records.projectRevisions.values()) {
    for (const { units } of revisions.values()) {
      const hash = (units.get(unit) ?? units.get(templateOf(unit) ?? ''))?.hash;
      const other = hash === undefined ? null : unitFactsIn(records, unit, hash);
      if (other?.ownContent === ownContent) same.add(other.jobContent);
    }
  }
  const run = runs.findLast((each) => each.ownContent === ownContent || same.has(each.content));
  return run?.content ?? jobContent;
}
