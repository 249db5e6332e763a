/**
 * A fault of a run. After `forMs` it is reverted: the machine boots, the cable is plugged in, the
 * process continues. `machine` and `member` count from 1.
 */
export type Fault =
  | Loss
  | Operation
  | {
      readonly kind: Exclude<MachineFault, Loss['kind']>;
      readonly machine: number;
      readonly forMs: number;
    }
  | { readonly kind: MemberFault; readonly member: number; readonly forMs: number }
  | { readonly kind: SingleFault; readonly machine: number }
  | { readonly kind: GroupFault; readonly machines: readonly number[]; readonly forMs: number }
  | {
      readonly kind: 'partition';
      readonly machines: readonly [number, number];
      readonly forMs: number;
    }
  | { readonly kind: StoreFault; readonly forMs: number };

/**
 * Trouble that an operator has to see through, in the shape `installed`. It lasts until there are three
 * servers with a vote again. The losses of machines that belong to it are recorded as faults of their own.
 */
export type Operation =
  /** `etcd.env` lacks a setting on all servers, so each gets a turn to restart its member. */
  | { readonly kind: 'maintenance' }
  /** The server and its disk are lost. It is forgotten, and an empty machine joins in its place. */
  | { readonly kind: 'replace-server'; readonly server: number }
  | Comeback;

/**
 * `restore`: all servers are lost, and `server` with its disk. It gets a backup from before a round.
 * `recover`: all servers but `server` are lost.
 */
export interface Comeback {
  readonly kind: 'restore' | 'recover';
  readonly server: number;
  /** Machines that are cut off until after `accept`: workers, and one old server that keeps its power. */
  readonly cutOff: readonly number[];
  /** `replace`: the backup wins. `send`: kept units are saved and started again. */
  readonly kept: 'replace' | 'send';
  /** `restore` takes the same file as the last time. */
  readonly isSameFile?: boolean;
}

export function isOperation(fault: PlannedFault): fault is Operation {
  return fault.kind === 'maintenance' || fault.kind === 'replace-server' || isComeback(fault);
}

export function isComeback(fault: PlannedFault): fault is Comeback {
  return fault.kind === 'restore' || fault.kind === 'recover';
}

/** A fault of a schedule. It may name its machine only by the part that it plays. */
export type PlannedFault =
  Fault | { readonly kind: keyof typeof aimedFaults; readonly forMs: number };

/** Faults of one machine that last for a while. A server takes its member of etcd with it. */
export const machineFaults = [
  'power-cut',
  /** All processes of the machine get SIGSTOP, and later SIGCONT. */
  'hang',
  /** `systemctl poweroff`: systemd stops all units, and other machines take them over. */
  'poweroff',
  /**
   * The network cable is unplugged. `-in`: only incoming data is lost. `-out`: only outgoing data.
   */
  'cut',
  'cut-in',
  'cut-out',
  'musterd-hang',
  'musterd-stop',
  /** musterd hangs. When it continues, etcd has compacted the history that it has not seen. */
  'musterd-hang-compaction',
] as const;
type MachineFault = (typeof machineFaults)[number] | LinkFault | HostingFault;

/** Faults of a machine that real hosting has. Only the scenario `network` draws them. */
export const hostingFaults = [
  /** What it sends is delayed by 40 to 60 ms, and 1 % is lost. */
  'far',
  /** Packets of more than 1,400 bytes are dropped silently. */
  'small-mtu',
  /** Other machines reach neither the ports of its units nor its API. */
  'ports-closed',
  /** It gets 10 % of a core. */
  'little-cpu',
  /** The wall clock of its musterd is wrong by two hours. */
  'clock-ahead',
  'clock-behind',
] as const;
export type HostingFault = (typeof hostingFaults)[number];

/** The faults by which a machine is lost at once and without a word. */
export const lossFaults = ['power-cut', 'cut', 'hang'] as const;

export interface Loss {
  readonly kind: (typeof lossFaults)[number];
  readonly machine: number;
  readonly forMs: number;
}

export function isLoss(fault: PlannedFault): fault is Loss {
  return lossFaults.some((kind) => kind === fault.kind);
}

/**
 * Faults that find their server when they begin, and what they do to it. The member of the `leader`
 * leads etcd. The `follower` is that of the others which has the most units: a server that was lost
 * before has none that could move.
 */
export const aimedFaults = {
  'leader-power-cut': ['leader', 'power-cut'],
  'leader-cut': ['leader', 'cut'],
  'leader-hang': ['leader', 'hang'],
  'leader-poweroff': ['leader', 'poweroff'],
  'follower-power-cut': ['follower', 'power-cut'],
  'follower-cut': ['follower', 'cut'],
  'follower-hang': ['follower', 'hang'],
} as const satisfies Record<string, readonly ['leader' | 'follower', MachineFault]>;

export function isAimed(fault: PlannedFault): fault is Exclude<PlannedFault, Fault> {
  return fault.kind in aimedFaults;
}

/** Faults of the connection between one machine and etcd. The machine must use the proxy. */
export const linkFaults = [
  'link-slow',
  'link-halting',
  'link-stall',
  'link-half-open',
  /** What the machine sends reaches etcd only after the fault, when another machine may lead. */
  'link-late',
] as const;
type LinkFault = (typeof linkFaults)[number];

/** Faults of one machine that end by themselves. */
export const singleFaults = [
  'musterd-kill',
  'reboot',
  /** systemd stops everything and starts again under the same kernel. Needs systemd 254. */
  'soft-reboot',
  /** etcd ends the lease of a healthy machine. */
  'lease-lost',
] as const;
type SingleFault = (typeof singleFaults)[number];

/** Faults of one member of etcd. */
export const memberFaults = [
  'etcd-kill',
  'etcd-hang',
  'etcd-cut',
  'etcd-cut-in',
  'etcd-cut-out',
  'etcd-slow',
] as const;
type MemberFault = (typeof memberFaults)[number];

/** Faults of etcd's leader, of a majority of the members, and of all members. */
export const storeFaults = ['etcd-leader-kill', 'etcd-no-quorum', 'etcd-away'] as const;
type StoreFault = (typeof storeFaults)[number];

/** Faults of several machines at once. */
export const groupFaults = ['crowd-cut'] as const;
type GroupFault = (typeof groupFaults)[number];

/** A fault of a schedule. `atMs` counts from the start of the round. */
export interface TimedFault {
  readonly atMs: number;
  readonly fault: PlannedFault;
}

/** Times are ms of the monotonic clock that all machines share. */
export interface Span {
  readonly from: number;
  readonly until: number;
}

/** A fault that has happened, from before it was injected until it had been reverted. */
export interface PastFault extends Span {
  readonly fault: Fault;
  /** Only for a `Loss`: the part of that time in which the machine was certainly lost. */
  readonly lost?: Span;
}

/** Returns the machines that have the fault. */
export function machinesOf(fault: PlannedFault): readonly number[] {
  if ('machines' in fault) return fault.machines;
  return 'machine' in fault ? [fault.machine] : [];
}

/** The TTL of the machines' leases, which is musterd's default. */
export const ttlMs = 8000;

/**
 * A loss is undisturbed only if there was no fault for this long before it. The leader moves units
 * only after its contact with etcd was unbroken for that time.
 */
export const calmBeforeMs = ttlMs + 2000;

/**
 * Returns the machines that the leader may regard as absent because of the fault: their leases end,
 * although their units may still run.
 */
export function mayCountAsAbsent(fault: Fault): readonly number[] {
  switch (fault.kind) {
    case 'hang':
    case 'cut':
    case 'cut-in':
    case 'cut-out':
    case 'crowd-cut':
    case 'musterd-hang':
    case 'musterd-hang-compaction':
    case 'link-stall':
    case 'link-half-open':
    case 'link-late':
    case 'small-mtu':
    case 'little-cpu':
    case 'partition':
      // The last renewal may have been up to a third of the TTL before the fault.
      return fault.forMs >= ttlMs / 2 ? machinesOf(fault) : [];
    case 'lease-lost':
      return machinesOf(fault);
    case 'power-cut':
    case 'poweroff':
    case 'musterd-stop':
    case 'link-slow':
    case 'link-halting':
    case 'far':
    case 'ports-closed':
    case 'clock-ahead':
    case 'clock-behind':
    case 'musterd-kill':
    case 'reboot':
    case 'soft-reboot':
    case 'etcd-kill':
    case 'etcd-hang':
    case 'etcd-cut':
    case 'etcd-cut-in':
    case 'etcd-cut-out':
    case 'etcd-slow':
    case 'etcd-leader-kill':
    case 'etcd-no-quorum':
    case 'etcd-away':
    case 'maintenance':
    case 'replace-server':
    case 'restore':
    case 'recover':
      return [];
  }
}

/**
 * Returns whether a machine may fail to renew its lease during the fault. It then has to stop its
 * units with `OnPartition=stop`, even if all machines have lost etcd.
 */
export function mayLoseLease(fault: Fault, machine: number): boolean {
  if (fault.kind === 'far' || fault.kind === 'ports-closed') return false;
  // These faults can hold up the leader of etcd without ending its term.
  if (['small-mtu', 'little-cpu', 'partition'].includes(fault.kind)) return true;
  return fault.kind.startsWith('etcd-') || machinesOf(fault).includes(machine);
}

/** Returns the machines on which the fault ends all processes, whatever muster does. */
export function endsAllProcessesOn(fault: Fault): readonly number[] {
  const kinds = ['power-cut', 'poweroff', 'reboot', 'soft-reboot'];
  return kinds.includes(fault.kind) ? machinesOf(fault) : [];
}

export function describeFault(fault: PlannedFault): string {
  if (isComeback(fault)) {
    const file = fault.isSameFile === true ? ' of the same file' : '';
    const cut = fault.cutOff.length === 0 ? '' : `, ${fault.cutOff.join(' and ')} cut off`;
    return `${fault.kind}${file} on machine ${fault.server} (${fault.kept} kept units${cut})`;
  }
  if ('server' in fault) return `${fault.kind} ${fault.server}`;
  const about =
    'machines' in fault
      ? ` of machines ${fault.machines.join(', ')}`
      : 'machine' in fault
        ? ` of machine ${fault.machine}`
        : 'member' in fault
          ? ` of member ${fault.member}`
          : '';
  const duration = 'forMs' in fault ? ` for ${(fault.forMs / 1000).toFixed(1)} s` : '';
  return `${fault.kind}${about}${duration}`;
}
