import type { Random } from '@muster/sim/random';
import {
  calmBeforeMs,
  groupFaults,
  hostingFaults,
  isAimed,
  isComeback,
  isLoss,
  isOperation,
  linkFaults,
  lossFaults,
  machineFaults,
  machinesOf,
  memberFaults,
  singleFaults,
  storeFaults,
} from './fault.ts';
import type { Fault, PlannedFault, TimedFault } from './fault.ts';
import { randomFor, some, whole } from '../draw.ts';
import type { LabLayout } from '../shape.ts';

/** All faults of a round begin within this time. */
const burstMs = 15_000;

/** An undisturbed loss outlasts the longest bound, 23 s, and one further election of etcd. */
const lossMs = 26_000;

/** Maintenance and the replacement of a server take about this long. */
const operationMs = 30_000;

/**
 * Draws the faults of one round, sorted by time. The same seed and round give the same faults. Each
 * machine has at most one of them, and so has etcd. The second round and every fourth one after it
 * has nothing but the loss of one machine.
 */
export function planFaults(seed: number, round: number, layout: LabLayout): readonly TimedFault[] {
  const random = randomFor(seed, 'faults', round);
  if (round % 4 === 2) {
    const { servers, machines } = layout;
    const withoutMember = whole(random, servers + 1, machines);
    const targets = ['leader', 'leader', 'follower', withoutMember] as const;
    return undisturbedLoss(random, servers > 0 ? random.pick(targets) : withoutMember);
  }
  if (random.chance(0.1))
    return [{ atMs: whole(random, 0, 3000), fault: groupFault(random, layout) }];
  const faults: TimedFault[] = [];
  for (const machine of some(random, range(layout.machines), whole(random, 0, 3))) {
    const fault = machineFault(random, machine, layout);
    faults.push({ atMs: whole(random, 0, burstMs), fault });
  }
  if (faults.length === 0 || random.chance(0.6)) {
    const last = { atMs: whole(random, 0, burstMs), fault: etcdFault(random, layout) };
    const others = faults.filter(({ fault }) => !collide(last.fault, fault, layout));
    return [...others, last].toSorted((a, b) => a.atMs - b.atMs);
  }
  return faults.toSorted((a, b) => a.atMs - b.atMs);
}

/** Draws a round of the scenario `lost-server`. Every other one aims at the leader of etcd. */
export function planLostServer(seed: number, round: number): readonly TimedFault[] {
  const random = randomFor(seed, 'lost-server', round);
  return undisturbedLoss(random, round % 2 === 1 ? 'leader' : 'follower');
}

/**
 * Draws a round of the scenario `network`. The faults of real hosting and a partition take turns, and
 * half of the rounds also have an ordinary fault of another machine, which is no server.
 */
export function planNetwork(seed: number, round: number, layout: LabLayout): readonly TimedFault[] {
  const random = randomFor(seed, 'network', round);
  const [machine = 1, other = 2] = some(random, range(layout.machines), 2);
  const kind = hostingFaults[round % (hostingFaults.length + 1)];
  const forMs = whole(random, 12_000, 25_000);
  const fault: Fault =
    kind === undefined
      ? { kind: 'partition', machines: [machine, other], forMs }
      : { kind, machine, forMs };
  const worker = range(layout.machines)
    .slice(layout.servers)
    .find((each) => !machinesOf(fault).includes(each));
  if (worker === undefined || random.chance(0.5)) return [{ atMs: 0, fault }];
  const atMs = whole(random, 0, burstMs);
  return [
    { atMs: 0, fault },
    { atMs, fault: machineFault(random, worker, layout) },
  ];
}

/**
 * Draws a round of the scenario `recovery`. The rounds take turns: maintenance alone, a restore, the
 * replacement of a server, a recovery, maintenance among other faults, and faults alone.
 */
export function planRecovery(
  seed: number,
  round: number,
  layout: LabLayout,
): readonly TimedFault[] {
  const random = randomFor(seed, 'recovery', round);
  const servers = range(layout.servers);
  const workers = range(layout.machines).slice(layout.servers);
  const server = random.pick(servers);
  const among = (machines: readonly number[], fault: Fault, atMs: number): TimedFault[] =>
    machines
      .map((machine) => ({
        atMs: whole(random, 0, 2 * burstMs),
        fault: machineFault(random, machine, layout),
      }))
      .concat({ atMs, fault })
      .toSorted((a, b) => a.atMs - b.atMs);
  const step = (round - 1) % 6;
  if (step === 0) return among([], { kind: 'maintenance' }, 0);
  if (step === 2)
    return among(
      [random.pick(workers)],
      { kind: 'replace-server', server },
      whole(random, 0, 5000),
    );
  if (step === 4) return among([server, random.pick(workers)], { kind: 'maintenance' }, 0);
  // An odd round is never that of an undisturbed loss, which has nothing to do with this scenario.
  if (step === 5) return planFaults(seed, round + 1, layout);
  const [late = 0, ...others] = some(random, workers, workers.length);
  const old = random.pick(servers.filter((each) => each !== server));
  const comeback: Fault = {
    kind: step === 1 ? 'restore' : 'recover',
    server,
    cutOff: [old, late].filter(() => random.chance(0.35)),
    kept: random.pick(['replace', 'send'] as const),
    ...(step === 1 && round % 12 === 8 ? { isSameFile: true } : {}),
  };
  return among(some(random, others, whole(random, 0, 1)), comeback, whole(random, 10_000, burstMs));
}

function undisturbedLoss(
  random: Random,
  target: number | 'leader' | 'follower',
): readonly TimedFault[] {
  // Leases are renewed every 2 s, and the loss may come at any moment in between.
  const atMs = calmBeforeMs + whole(random, 100, 2100);
  const kind = random.pick(lossFaults);
  const fault: PlannedFault =
    typeof target === 'number'
      ? { kind, machine: target, forMs: lossMs }
      : { kind: `${target}-${kind}`, forMs: lossMs };
  return [{ atMs, fault }];
}

/** Whether a round has nothing but the loss of one machine, late and long enough for all bounds. */
export function isLossRound([first, ...others]: readonly TimedFault[]): boolean {
  if (first === undefined || others.length > 0 || first.atMs < calmBeforeMs) return false;
  const { fault } = first;
  return (isLoss(fault) || isAimed(fault)) && fault.forMs >= lossMs;
}

/**
 * Returns when the last fault ends, in ms after the start of the round. Clients are busy until then. If
 * etcd is lost for good, it is the time of that loss, so that no request excuses what a restore does.
 */
export function lengthOf(faults: readonly TimedFault[]): number {
  const durationOf = (fault: PlannedFault): number =>
    'forMs' in fault ? fault.forMs : isOperation(fault) ? operationMs : 0;
  return (
    faults.find(({ fault }) => isComeback(fault))?.atMs ??
    Math.max(0, ...faults.map(({ atMs, fault }) => atMs + durationOf(fault)))
  );
}

/** Returns one line for each fault that this lab cannot have. */
export function impossibleFaults(
  faults: readonly TimedFault[],
  layout: LabLayout,
): readonly string[] {
  return faults.flatMap(({ fault }) => {
    const unknown = machinesOf(fault).filter((machine) => machine < 1 || machine > layout.machines);
    const found = unknown.map((machine) => `${fault.kind}: there is no machine ${machine}`);
    if ('member' in fault && (fault.member < 1 || fault.member > layout.members)) {
      found.push(`${fault.kind}: etcd has no member ${fault.member}`);
    }
    if (fault.kind === 'soft-reboot' && !layout.hasSoftReboot) {
      found.push('soft-reboot: the systemd of the machines is too old; use --system trixie');
    }
    if (layout.servers > 0 && fault.kind.startsWith('etcd-cut')) {
      found.push(`${fault.kind}: a member of etcd has the cable of its server`);
    }
    if ('server' in fault && (fault.server < 1 || fault.server > layout.servers)) {
      found.push(`${fault.kind}: there is no server ${fault.server}`);
    }
    if (layout.servers === 0 && (isAimed(fault) || isOperation(fault))) {
      found.push(`${fault.kind}: no machine runs a member of etcd; use --shape installed`);
    }
    for (const other of faults.filter((each) => collide(fault, each.fault, layout))) {
      found.push(`${fault.kind}: its server may have ${other.fault.kind} in the same round`);
    }
    const isLink = linkFaults.some((kind) => kind === fault.kind);
    for (const machine of isLink ? machinesOf(fault) : []) {
      if (!layout.proxied.includes(machine)) {
        found.push(`${fault.kind}: machine ${machine} does not reach etcd through the proxy`);
      }
    }
    return found;
  });
}

/** Faults during which the lab cannot run commands in the machine. */
const paralysing = ['power-cut', 'poweroff', 'reboot', 'soft-reboot', 'hang'];

/** Whether a fault of etcd or of its leader needs a server that the other fault may take away. */
function collide(fault: PlannedFault, other: PlannedFault, { servers }: LabLayout): boolean {
  const taken = machinesOf(other).filter((machine) => machine <= servers);
  if (isAimed(fault)) {
    const isOfEtcd = other.kind.startsWith('etcd-') || isAimed(other);
    return other !== fault && (taken.length > 0 || isOfEtcd);
  }
  if (!fault.kind.startsWith('etcd-') || !paralysing.includes(other.kind)) return false;
  return 'member' in fault ? taken.includes(fault.member) : taken.length > 0;
}

function machineFault(random: Random, machine: number, layout: LabLayout): Fault {
  if (random.chance(0.25)) {
    const kinds = singleFaults.filter((kind) => layout.hasSoftReboot || kind !== 'soft-reboot');
    return { kind: random.pick(kinds), machine };
  }
  if (layout.proxied.includes(machine) && random.chance(0.6)) {
    return { kind: random.pick(linkFaults), machine, forMs: duration(random) };
  }
  return { kind: random.pick(machineFaults), machine, forMs: duration(random) };
}

function etcdFault(random: Random, { members, servers }: LabLayout): PlannedFault {
  if (servers > 0 && random.chance(0.3))
    return {
      kind: `leader-${random.pick([...lossFaults, 'poweroff'] as const)}`,
      forMs: duration(random),
    };
  if (random.chance(0.4)) return { kind: random.pick(storeFaults), forMs: duration(random) };
  const kinds = memberFaults.filter((kind) => servers === 0 || !kind.startsWith('etcd-cut'));
  return { kind: random.pick(kinds), member: whole(random, 1, members), forMs: duration(random) };
}

function groupFault(random: Random, { machines }: LabLayout): Fault {
  const most = Math.floor(machines / 2) + 1;
  const chosen = some(random, range(machines), most).toSorted((a, b) => a - b);
  return { kind: random.pick(groupFaults), machines: chosen, forMs: duration(random) };
}

/** Draws a duration: shorter than a lease, about as long, or longer. */
function duration(random: Random): number {
  return random.pick([
    whole(random, 500, 4000),
    whole(random, 6000, 11_000),
    whole(random, 12_000, 25_000),
  ]);
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}
