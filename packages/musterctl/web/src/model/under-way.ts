import { shortList } from '@muster/core/text/first-few';
import type { OsUpdatesBody } from '@muster/protocol/bodies';
import type { Cluster, ClusterResponses } from './cluster.ts';
import { formatNumber, joinWithDots, pluralize } from './text.ts';

/** One card in the "In progress" section: a machine or group of units in progress, or next. */
export interface InProgressItem {
  readonly subject: string;
  readonly state: string;
  readonly why?: string | null;
  readonly since?: number | null;
  readonly progress?: { readonly moved: number; readonly of: number };
  readonly isWaiting?: boolean;
}

interface Work {
  readonly title: string;
  readonly counts: string;
  readonly steps: readonly InProgressItem[];
}

type UpdateRow = OsUpdatesBody['machines'][number];
type Canary = NonNullable<NonNullable<OsUpdatesBody['packageRollouts']>[number]['canary']>;

const inHand = ['checking', 'rebooting', 'draining'] as const;

/** Lists the updates, drains, rebalances and rolling updates that have not ended. */
export function operationsInProgress(cluster: Cluster): Work[] {
  const { answers } = cluster;
  return [...updates(cluster), ...drains(answers), ...rebalance(answers), ...rollouts(answers)];
}

function* updates(cluster: Cluster): Generator<Work> {
  const { groups, machines, packageRollouts = [] } = cluster.answers.updates;
  for (const [name, rows] of Map.groupBy(machines, ({ group }) => group)) {
    const group = groups.find((each) => each.name === name);
    // Without update settings for its group, a machine is rebooted only on request.
    const managed = rows.filter(({ task }) => group !== undefined || task === 'reboot');
    const byState = Map.groupBy(managed, ({ state }) => state);
    const busy = inHand.flatMap((state) => byState.get(state) ?? []);
    const waiting = inTurn(byState.get('waiting') ?? [], group?.zone ?? '', cluster);
    const open = [...busy, ...waiting];
    const rollout = packageRollouts.find((each) => each.group === name);
    const soak =
      rollout?.stage === 'soaking' && rollout.canary ? [soakCardItem(rollout.canary)] : [];
    if (open.length + soak.length === 0) continue;
    const changes = open.flatMap(({ packages }) => packages?.changes ?? []);
    const packages = [...new Set(changes.map((change) => change.name))].sort();
    const version = open.find(({ nextVersion }) => nextVersion !== null)?.nextVersion;
    const counts = (['updated', ...inHand, 'waiting'] as const).map((state) => {
      const there = byState.get(state);
      return there && `${formatNumber(there.length)} ${state === 'updated' ? 'current' : state}`;
    });
    const next = waiting
      .slice(0, 1)
      .map((row) => ({ ...osUpdateCardItem(row), state: 'is next', since: null }));
    yield {
      title: `${group ? 'OS update' : 'Reboot'}${name === 'default' ? '' : ` of ${name}`}${version ? ` to ${version}` : ''}`,
      counts: joinWithDots(
        ...counts,
        packages.length > 0 && `packages: ${shortList(packages, 8)}`,
        group?.paused && `paused by ${group.paused.by}`,
        group?.window && group.windowState,
      ),
      steps: [...soak, ...busy.map(osUpdateCardItem), ...next],
    };
  }
}

function soakCardItem(canary: Canary): InProgressItem {
  const { machine, packages, soakEndsAt, notExercised, waitsFor } = canary;
  const why = joinWithDots(
    shortList(
      Object.entries(packages).map((each) => each.join(' ')),
      8,
    ),
    waitsFor === undefined
      ? soakEndsAt !== null && `until ${new Date(soakEndsAt).toLocaleString()}`
      : `waits: ${shortList(waitsFor)}`,
    notExercised.length > 0 && `not exercised: ${shortList(notExercised)}`,
  );
  return { subject: machine, state: 'soaking', why };
}

/** Sorts pending reboots as the leader does: requested ones first, then by zone and name. */
function inTurn(rows: readonly UpdateRow[], zone: string, { machines }: Cluster): UpdateRow[] {
  const keyOf = ({ task, machine, hostname }: UpdateRow): string =>
    [task === 'reboot' ? 0 : 1, machines.get(machine)?.known?.metadata[zone], hostname].join(' ');
  return rows.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
}

export function osUpdateCardItem(row: UpdateRow): InProgressItem {
  const { machine, state, since, why, problem } = row;
  const isWaiting = state === 'waiting';
  const step = { subject: machine, state, since, why: problem ?? why, isWaiting };
  return state === 'draining' ? { ...step, progress: row } : step;
}

export function drainCardItems(answers: ClusterResponses): InProgressItem[] {
  return answers.machines.flatMap(({ id, task }) => {
    if (task?.type !== 'drain' || task.state !== 'draining') return [];
    const drain = answers.drains.find(({ machine }) => machine === id);
    return {
      subject: id,
      state: 'draining',
      since: task.since,
      ...(drain && { progress: drain, why: drain.why }),
    };
  });
}

function* drains(answers: ClusterResponses): Generator<Work> {
  const steps = drainCardItems(answers);
  if (steps.length > 0) yield { title: 'Drain', counts: pluralize(steps.length, 'machine'), steps };
}

function* rebalance({ summary }: ClusterResponses): Generator<Work> {
  if (!summary.rebalance || summary.rebalance.end?.type === 'failed') return;
  const { moved, moves, end, origin } = summary.rebalance;
  yield {
    title: 'Rebalance',
    counts: joinWithDots(
      `${formatNumber(moved)} moved`,
      `${formatNumber(moves.length)} moving`,
      `by ${origin.by}`,
      end?.reason,
    ),
    steps: moves.map(({ units, from, to }) => ({
      subject: shortList(units),
      state: `from ${from} to ${to}`,
    })),
  };
}

function* rollouts({ projects, summary, failedChanges }: ClusterResponses): Generator<Work> {
  for (const { project, number: revision, state, subject, origin, why } of projects) {
    if (state !== 'rolling') continue;
    yield {
      title: `Rollout of ${project}, revision ${revision}`,
      counts: joinWithDots(subject, `by ${origin.by}`, why),
      steps: [],
    };
  }
  // The instances of a failed update still wait for their turn, but it will not come.
  const failed = new Set(failedChanges.map(({ name }) => name));
  const rolling = summary.rolling?.filter(({ group }) => !failed.has(group)) ?? [];
  if (rolling.length === 0) return;
  yield {
    title: 'Rolling update',
    counts: `${formatNumber(rolling.reduce((sum, { waiting }) => sum + waiting, 0))} waiting`,
    steps: rolling.map(({ group, waiting, of, why }) => ({
      subject: group,
      state: 'updated',
      why,
      progress: { moved: of - waiting, of },
    })),
  };
}
