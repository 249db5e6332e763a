import { currentFactsOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ClusterProblem } from '@muster/core/status/finding';
import { downClause, downServices } from '@muster/core/status/service-impact';
import { firstFewSentences } from '@muster/core/text/first-few';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { certificateExpiredOn } from './expiry-problems.ts';
import type { ProblemEvidence } from './finder.ts';
import { serversLostWithMajority } from './majority-problems.ts';

/** A rule says when a problem with one of the codes in `effects` follows from one in `causes`. */
interface Rule {
  readonly causes: readonly string[];
  readonly effects: readonly string[];
  readonly holds: (cause: ClusterProblem, effect: ClusterProblem, all: ProblemEvidence) => boolean;
  /** The cause's own texts say enough, so the effect adds no line to them. */
  readonly isImplied?: true;
}

/** This limit keeps the search quick when very many units fail. */
const maxCauses = 20;

const downMachineCodes = ['machine-absent', 'update-stopped', 'server-down', 'brake-on'];
const diskCodes = ['disk-unwritable', 'disk-low'];
export const crashCodes = ['unit-failed', 'unit-flapping', 'unit-restarting'];
export const unitCodes = [...crashCodes, 'unit-unhealthy', 'unit-stalled', 'job-failed'];

const rules: readonly Rule[] = [
  { causes: ['etcd-silent'], effects: ['no-leader'], holds: () => true, isImplied: true },
  {
    causes: ['etcd-silent'],
    effects: ['server-down'],
    holds: (_, { machines = [] }, evidence) =>
      serversLostWithMajority(evidence).some(({ machine }) => machine === (machines[0] ?? null)),
    isImplied: true,
  },
  {
    causes: ['machine-absent'],
    effects: ['server-down'],
    holds: (cause, effect) => isOnMachinesOf(cause, effect) && (cause.units?.length ?? 0) > 0,
    isImplied: true,
  },
  {
    causes: downMachineCodes,
    effects: ['machine-absent', 'files-few-copies'],
    holds: (cause, effect, { snapshot }) =>
      isOnMachinesOf(cause, effect) && !effect.machines?.some((id) => snapshot.machines.has(id)),
    isImplied: true,
  },
  {
    causes: ['machine-absent'],
    effects: ['certificate-expiring'],
    holds: (cause, effect, evidence) =>
      isOnMachinesOf(cause, effect) &&
      !evidence.snapshot.machines.has(effect.machines?.[0] ?? '') &&
      certificateExpiredOn(evidence, effect.machines?.[0] ?? '') !== null,
    isImplied: true,
  },
  {
    causes: ['disk-unwritable'],
    effects: ['disk-low', 'backup-failing', 'files-few-copies', 'proxy-problem', 'unit-refused'],
    holds: isOnMachinesOf,
  },
  {
    causes: ['disk-low'],
    effects: unitCodes,
    holds: (disk, unit, { snapshot }) =>
      hasDataOn(disk, unit) && snapshot.machines.get(disk.machines?.[0] ?? '')?.diskProblem != null,
  },
  // A disk can be nearly full for weeks, so the failed unit leads, with its log and its advice.
  { causes: unitCodes, effects: ['disk-low'], holds: (unit, disk) => hasDataOn(disk, unit) },
  {
    causes: ['machine-absent', 'update-stopped', 'data-missing', ...crashCodes],
    effects: unitCodes,
    // A problem with a project also holds the advice for its stuck rollout, which must stay visible.
    holds: ({ units = [] }, { units: [unit] = [], project }, { snapshot }) =>
      unit !== undefined &&
      project === undefined &&
      downServices(snapshot, units).some((down) => isOrderedAfter(snapshot, unit, down)),
  },
  {
    causes: ['machine-absent', 'update-stopped', 'data-missing', ...unitCodes],
    effects: ['route-failing'],
    holds: ({ units = [] }, { project }, { snapshot }) =>
      project !== undefined &&
      downServices(
        snapshot,
        units.filter((unit) => snapshot.units.get(unit)?.project?.name === project),
      ).length > 0,
  },
];

/**
 * Gives each problem that follows from another one the field `partOf`, and mentions it in the texts
 * of that one. It stays in the list, because programs and metrics rely on its code.
 */
export function markConsequences(
  problems: readonly ClusterProblem[],
  evidence: ProblemEvidence,
): ClusterProblem[] {
  const links = new Map<ClusterProblem, { cause: ClusterProblem; isImplied: boolean }>();
  const rootOf = (problem: ClusterProblem): ClusterProblem => {
    const cause = links.get(problem)?.cause;
    return cause === undefined ? problem : rootOf(cause);
  };
  for (const { causes, effects, holds, isImplied = false } of rules) {
    const candidates = problems.filter(({ code }) => causes.includes(code)).slice(0, maxCauses);
    for (const effect of problems) {
      if (!effects.includes(effect.code) || links.has(effect)) continue;
      const cause = candidates.find((it) => rootOf(it) !== effect && holds(it, effect, evidence));
      if (cause !== undefined) links.set(effect, { cause, isImplied });
    }
  }
  const mentioned = [...links].flatMap(([effect, { isImplied }]) => (isImplied ? [] : effect));
  const byRoot = Map.groupBy(mentioned, rootOf);
  return problems.map((problem) =>
    links.has(problem)
      ? { ...problem, partOf: rootOf(problem).key }
      : withEffects(problem, byRoot.get(problem) ?? [], evidence.snapshot),
  );
}

function withEffects(
  cause: ClusterProblem,
  effects: readonly ClusterProblem[],
  snapshot: ClusterSnapshot,
): ClusterProblem {
  if (effects.length === 0) return cause;
  const lines = firstFewSentences(effects, ({ code, title, why }) =>
    code === 'disk-low' ? `${title}. ${why}` : `Probably as a result: ${title}`,
  );
  const units = effects.flatMap((effect) => effect.units ?? []);
  const down = diskCodes.includes(cause.code) ? downServices(snapshot, units) : [];
  const title =
    down.length === 0
      ? cause.title
      : `${downClause(down)}, probably because ${cause.title.replace(/^./, (c) => c.toLowerCase())}`;
  const steps = [cause, ...effects.filter(({ code }) => code === 'disk-low')].flatMap(
    ({ remedy }) => remedy.split('\n'),
  );
  const remedy = [...new Set(steps)].join('\n');
  return { ...cause, title, why: [cause.why, ...lines].join('\n'), remedy };
}

function hasDataOn(disk: ClusterProblem, problem: ClusterProblem): boolean {
  const { units = [] } = problem;
  return isOnMachinesOf(disk, problem) && units.some((unit) => disk.units?.includes(unit));
}

function isOnMachinesOf(cause: ClusterProblem, { machines = [] }: ClusterProblem): boolean {
  return machines.length > 0 && machines.every((id) => cause.machines?.includes(id));
}

/** Whether `After=` leads from a unit to a service, also through others such as a migration. */
function isOrderedAfter(snapshot: ClusterSnapshot, unit: string, service: string): boolean {
  const earlier = new Set(currentFactsOf(snapshot, unit).order.after);
  // The loop also visits the names that it adds.
  for (const name of earlier) {
    if (name === service || templateOrName(name) === service) return true;
    if (!snapshot.units.has(name)) continue;
    for (const next of currentFactsOf(snapshot, name).order.after) earlier.add(next);
  }
  return false;
}
