import { processesAt } from './checks/check-restores.ts';
import { failoversOf, undisturbedLosses } from './checks/losses.ts';
import type { Failover } from './checks/losses.ts';
import { turnsOf } from './checks/turns.ts';
import { clockTime } from './evidence.ts';
import type { Evidence, PastRestore, Request } from './evidence.ts';

/** Sums up a run in a few lines for people. */
export function countsOf(evidence: Evidence): readonly string[] {
  const { faults, requests, rounds, processes, changes, cast } = evidence;
  const leaders = new Set(
    changes
      .filter(({ key, record }) => key === 'leader' && record !== null)
      .map((c) => c.createRevision),
  );
  return [
    `${rounds.length} rounds, ${faults.length} faults: ${tally(faults.map(({ fault }) => fault.kind))}`,
    `${requests.length} requests: ${tally(requests.map(describeOutcome))}`,
    `${cast.length} units, ${processes.length} starts of their programs, ${movesIn(evidence)} moves`,
    `${changes.length} changes of the store, ${leaders.size} changes of leader`,
    ...lossCounts(evidence),
    ...recoveryCounts(evidence),
  ];
}

/** Says how much the checks of restores and of maintenance had to judge. */
function recoveryCounts(evidence: Evidence): readonly string[] {
  const { restores, requests, notes } = evidence;
  const turns = turnsOf(evidence);
  if (restores.length + turns.length === 0) return [];
  const sum = (count: (restore: PastRestore) => number): number =>
    restores.reduce((total, restore) => total + count(restore), 0);
  const replaced = requests.filter(({ wish }) => wish.action === 'release').length;
  const epochs = notes.filter(({ epoch }) => epoch !== undefined).length;
  const longest = Math.max(0, ...turns.map(({ from, until }) => until - from));
  return [
    `${restores.length} restores were checked: ${tally(restores.map(({ kind }) => kind))}`,
    `  ${sum((restore) => processesAt(evidence, restore).length)} processes ran when they began; ${sum(({ sent }) => sent)} kept units were sent again, ${replaced} replaced`,
    `  ${sum(({ oldServers }) => oldServers.length)} old servers came back, ${sum(({ counter }) => counter?.confirmed ?? 0)} writes were confirmed right before a recover, ${epochs} starts had MUSTER_EPOCH`,
    `${turns.length} turns of maintenance were checked: the longest took a member out for ${clockTime(longest)}`,
  ];
}

/** Says how many undisturbed losses were checked, and for each bound the slowest failover. */
function lossCounts(evidence: Evidence): readonly string[] {
  const losses = undisturbedLosses(evidence);
  const lines = [false, true].flatMap((ledEtcd) =>
    [false, true].flatMap((isExclusive) => {
      const perLoss = losses
        .filter((loss) => loss.ledEtcd === ledEtcd)
        .map((loss) =>
          failoversOf(evidence, loss).filter(
            ({ unit }) => (unit.kind === 'exclusive') === isExclusive,
          ),
        )
        .filter((failovers) => failovers.length > 0);
      const all = perLoss.flat();
      const [slowest] = all.toSorted((a, b) => durationOf(b) - durationOf(a));
      if (slowest === undefined) return [];
      const who = ledEtcd ? 'the leader of etcd' : 'a machine that did not lead etcd';
      const what = isExclusive ? 'units with OnPartition=stop' : 'units';
      const took = slowest.tookMs === null ? 'never came' : `took ${clockTime(slowest.tookMs)}`;
      return [
        `  ${perLoss.length} of ${who} with ${all.length} ${what}: the slowest ${took}, its bound is ${slowest.boundMs / 1000} s`,
      ];
    }),
  );
  const kinds = losses.length === 0 ? '' : `: ${tally(losses.map(({ fault }) => fault.kind))}`;
  return [`${losses.length} undisturbed losses were checked${kinds}`, ...lines];
}

function durationOf({ tookMs }: Failover): number {
  return tookMs ?? Number.MAX_SAFE_INTEGER;
}

function describeOutcome({ outcome, by }: Request): string {
  return by === 'musterctl' ? 'by musterctl' : outcome;
}

/** Returns how often a unit was moved to another machine. */
function movesIn({ changes, cast }: Evidence): number {
  const holders = new Map<string, string>();
  let moves = 0;
  for (const { key, record } of changes) {
    const unit = cast.find(({ name }) => key === `placement/${name}`);
    const machines = record?.['machines'];
    if (unit === undefined || unit.kind === 'everywhere' || !Array.isArray(machines)) continue;
    const holder = String(machines.find((place) => place.role === 'holder')?.machine ?? '');
    const before = holders.get(unit.name);
    if (holder !== '' && before !== undefined && before !== holder) moves += 1;
    if (holder !== '') holders.set(unit.name, holder);
  }
  return moves;
}

function tally(words: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const word of words) counts.set(word, (counts.get(word) ?? 0) + 1);
  return [...counts]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([word, n]) => `${word} ${n}`)
    .join(', ');
}
