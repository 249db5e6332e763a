import type { Cluster, Copy, Machine } from './cluster.ts';
import { groupBy } from './group-by.ts';
import type { Several } from './group-by.ts';
import { explained, isWrong } from './status.ts';
import type { Status } from './status.ts';
import { count, groupOf, naturally, number, some } from './text.ts';

/** One thing that is wrong. Its texts have full unit names and machine ids, which become links. */
export interface Cause {
  readonly key: string;
  readonly title: string;
  readonly why: string;
  readonly status?: Status;
  readonly since?: number | null;
  /** The copy whose journal can say more. */
  readonly example?: Copy;
}

export function verdictOf({ length }: readonly Cause[]): string {
  if (length === 0) return 'All is well.';
  return length === 1 ? 'One thing is wrong.' : `${number(length)} things are wrong.`;
}

/** Lists what is wrong: with the whole cluster, with machines, with units, and with changes. */
export function causesOf(cluster: Cluster): Cause[] {
  const ofUnits = unitCauses(cluster);
  return [
    ...clusterCauses(cluster),
    ...machineCauses(cluster),
    ...ofUnits.map((cause) => withRollout(cause, cluster)),
    ...changeCauses(cluster, ofUnits),
  ];
}

function* clusterCauses({ answers }: Cluster): Generator<Cause> {
  const { silentSince, leader, brake, absent, corrupt } = answers.summary;
  if (silentSince !== undefined) {
    yield {
      key: 'etcd',
      title: 'etcd does not answer',
      why: 'This page shows what was known last.',
      since: silentSince,
    };
  }
  if (leader === null) {
    yield {
      key: 'leader',
      title: 'There is no leader',
      why: 'Units run on, but none is placed or moved.',
    };
  }
  if (brake.isOn) {
    const held = absent.filter(({ isHeldBack }) => isHeldBack).map(({ id }) => id);
    const why = `${brake.reason}\nThe units of ${some(held) || 'absent machines'} wait for them, or for musterctl brake release.`;
    yield { key: 'brake', title: 'The brake has stopped failover', why, since: brake.since };
  }
  if (corrupt.length > 0) {
    const why = some(
      corrupt.map(({ key, problem }) => `${key}: ${problem}`),
      2,
    );
    yield {
      key: 'corrupt',
      title: `${count(corrupt.length, 'record')} in etcd cannot be read`,
      why,
    };
  }
}

function* machineCauses({ machines, answers }: Cluster): Generator<Cause> {
  const held = new Set(
    answers.summary.absent.filter(({ isHeldBack }) => isHeldBack).map(({ id }) => id),
  );
  for (const machine of machines.values()) {
    const { id, update, presence } = machine;
    if (update?.problem) {
      const why =
        presence === 'absent' ? `${update.problem}\n${whoWaits(machine)}` : update.problem;
      yield { key: id, title: `The update has stopped at ${id}`, why, since: update.since };
    } else if (presence === 'absent' && !held.has(id)) {
      yield { key: id, title: `${id} is absent`, why: whoWaits(machine) };
    }
  }
}

function whoWaits({ copies }: Machine): string {
  const waiting = copies.filter(({ status }) => status === 'pending');
  const staying = waiting.filter(
    ({ reason }) => !/it goes to|no leader|is absent$/.test(reason ?? ''),
  );
  const names = (of: Copy[]): string => some(of.map(({ unit }) => unit).sort(naturally));
  const moving = waiting.filter((copy) => !staying.includes(copy));
  const lines = [
    staying.length > 0 && `no other machine can take ${names(staying)}`,
    moving.length > 0 && `waiting for another machine: ${names(moving)}`,
  ];
  return lines.filter(Boolean).join('\n') || 'no unit waits for it';
}

function unitCauses({ copies, answers, machines }: Cluster): Cause[] {
  // Units that wait for their absent machine, or for a leader, belong to that cause.
  const hasOtherCause = ({ status, machine }: Copy): boolean =>
    status === 'pending' &&
    (machines.get(machine ?? '')?.presence === 'absent' ||
      Boolean(machines.get(machine ?? '')?.update?.task) ||
      answers.summary.leader === null);
  const wrong = copies.filter((copy) => isWrong(copy.status) && !hasOtherCause(copy));
  const groups = groupBy(wrong, ({ unit, status, reason }) => {
    const kind = status === 'failed' ? reason?.split(';')[0]?.replaceAll(unit, '') : '';
    return `${groupOf(unit)} ${status} ${kind}`;
  });
  return [...groups]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([key, group]) => unitCause(key, group));
}

function unitCause(key: string, copies: Several<Copy>): Cause {
  const [example] = copies;
  const { unit, status, reason } = example;
  const units = new Set(copies.map((copy) => copy.unit)).size;
  const [has, is] = units === 1 ? ['has', 'is'] : ['have', 'are'];
  const subject = units === 1 ? unit : `${number(units)} instances of ${groupOf(unit)}`;
  const common = { key, status, why: explained(reason ?? '') };
  if (status === 'pending') return { ...common, title: `${subject} ${has} no machine` };
  const where = some([...new Set(copies.map(({ machine }) => machine ?? ''))], 2);
  if (status === 'flapping')
    return { ...common, title: `${subject} ${is} flapping on ${where}`, example };
  const since = copies.reduce(
    (first, { state }) => Math.min(first, state?.since ?? first),
    Infinity,
  );
  return { ...common, title: `${subject} ${has} failed on ${where}`, since, example };
}

type Project = Cluster['answers']['projects'][number];

function isStuckAt({ state, why }: Project, { example }: Cause): boolean {
  return state === 'stuck' && example !== undefined && why?.startsWith(`${example.unit}:`) === true;
}

/** A failed unit and the rollout that it stops are one cause. */
function withRollout(cause: Cause, { answers }: Cluster): Cause {
  const stuck = answers.projects.find((project) => isStuckAt(project, cause));
  return stuck === undefined ? cause : { ...cause, why: `${cause.why}\n${stuckText(stuck)}.` };
}

function stuckText({ project, number: revision }: Project): string {
  return `The rollout of ${project} is stuck at revision ${revision}`;
}

function* changeCauses(
  { answers: { summary, projects } }: Cluster,
  ofUnits: readonly Cause[],
): Generator<Cause> {
  if (summary.rebalance?.end?.type === 'failed') {
    yield {
      key: 'rebalance',
      title: 'The rebalance has failed',
      why: summary.rebalance.end.reason,
    };
  }
  for (const each of projects) {
    const { project, state, why, since } = each;
    if (state !== 'stuck' || ofUnits.some((cause) => isStuckAt(each, cause))) continue;
    yield {
      key: `project ${project}`,
      title: stuckText(each),
      why: why ?? '',
      since,
    };
  }
}
