import { factsOf, isJobDone, jobRunContentHash, templateOf } from '@muster/core';
import type { UnitChangeBody } from '@muster/protocol';
import type { RevisionDraft } from './draft.ts';

/** Adds to a plan's changes the warnings about jobs that will not run, or will run again. */
export function withOnceNotes(
  draft: RevisionDraft,
  changes: readonly UnitChangeBody[],
): UnitChangeBody[] {
  const hashes = new Map(draft.due.map(({ name, hash }) => [name, hash]));
  let followers: ReadonlyMap<string, string> | undefined;
  return changes.map((change) => {
    const { unit, to, warnings } = change;
    const text = draft.wanted.files.get(hashes.get(unit) ?? '');
    if (to !== 'launched' || text?.includes('Type=oneshot') !== true) return change;
    const facts = factsOf(unit, text);
    const runs = facts.isOnce ? draft.snapshot.runs.get(unit)?.runs : undefined;
    const content = jobRunContentHash(draft.snapshot, unit, facts);
    const run = runs?.findLast((each) => each.content === content);
    if (run !== undefined && run.outcome !== 'open') {
      const how = isJobDone(run.outcome) ? 'has run before' : 'has failed before';
      const warning = `this content ${how}, and with Once=yes only \`musterctl restart ${unit}\` runs it again`;
      return { ...change, isRestarted: false, atOnce: null, warnings: [...warnings, warning] };
    }
    const former =
      facts.isOnce && run === undefined ? formerName(draft, unit, facts.jobContent) : null;
    if (former !== null) {
      const warning = `this content has run as ${former}, and runs again under the new name: Once=yes remembers runs by name`;
      return { ...change, warnings: [...warnings, warning] };
    }
    if (!facts.mayRunAgainUnasked) return change;
    followers ??= followersOf(draft);
    const follower = followers.get(unit) ?? facts.order.before.find((u) => draft.next.units.has(u));
    if (follower === undefined) return change;
    const warning = `${follower} comes after it, and it runs again at each reboot, move or failover: Once=yes in [X-Fleet] runs it once for each content, and Once=no says that it may be repeated`;
    return { ...change, warnings: [...warnings, warning] };
  });
}

/** Finds a dropped job that ran the same content and is no instance of the same template. */
function formerName(
  { snapshot, next }: RevisionDraft,
  unit: string,
  content: string | null,
): string | null {
  const template = templateOf(unit);
  for (const name of next.dropped.keys()) {
    if (template !== null && templateOf(name) === template) continue;
    if (snapshot.runs.get(name)?.runs.some((run) => run.content === content) === true) return name;
  }
  return null;
}

/** Maps each unit to a unit of the project that names it in `After=`. */
function followersOf({ wanted }: RevisionDraft): ReadonlyMap<string, string> {
  const followers = new Map<string, string>();
  for (const [name, { hash }] of wanted.units) {
    const text = wanted.files.get(hash);
    if (text?.includes('After=') !== true) continue;
    for (const earlier of factsOf(name, text).order.after)
      if (!followers.has(earlier)) followers.set(earlier, name);
  }
  return followers;
}
