import type { Comeback, PastFault, Span } from './faults/fault.ts';
import type { Shape } from './shape.ts';
import type { CastUnit } from './units.ts';

/**
 * Everything that the checks need to know about a run. All times are ms of the monotonic clock that
 * all machines share.
 */
export interface Evidence {
  readonly shape: Shape;
  /** All units that the run has submitted. */
  readonly cast: readonly CastUnit[];
  /** machine-id → its number */
  readonly machines: ReadonlyMap<string, number>;
  readonly rounds: readonly Round[];
  readonly faults: readonly PastFault[];
  readonly processes: readonly Process[];
  readonly notes: readonly Note[];
  readonly requests: readonly Request[];
  /** All changes of muster's keys in etcd, sorted by revision. */
  readonly changes: readonly StoreChange[];
  /** The leaders of etcd, oldest first. */
  readonly elections: readonly Election[];
  /** The times at which members of etcd were asked, and answered that they have a leader. */
  readonly answers: readonly { readonly member: number; readonly at: number }[];
  /** Empty if the run has no operations. */
  readonly journal: readonly JournalEntry[];
  /** The restores and recoveries, oldest first. */
  readonly restores: readonly PastRestore[];
}

/** A line of a machine's journal: musterd begins to lead, or systemd stops or has started etcd. */
export interface JournalEntry {
  readonly what: 'leads' | 'etcd-stops' | 'etcd-started';
  readonly machine: number;
  readonly at: number;
}

/** The data with which a restored store began. The changes before its revision are of other stores. */
export interface RestoredStore {
  readonly revision: number;
  /** They have the revisions that they had before. */
  readonly records: readonly StoreChange[];
}

/** A restore or recovery, from its command until all servers were back and no unit was kept. */
export interface PastRestore extends Span, RestoredStore {
  readonly kind: Comeback['kind'];
  /** When `accept` was run. */
  readonly acceptedAt: number;
  /** The number of kept copies that were started again from their saved files. */
  readonly sent: number;
  /** For each former server, the time from its boot or the mending of its cable until its `join`. */
  readonly oldServers: readonly (Span & {
    readonly machine: number;
    readonly hasBooted: boolean;
  })[];
  /** For `recover`: the last number that its member had confirmed as written, and the one it kept. */
  readonly counter: { readonly confirmed: number; readonly found: number } | null;
}

/** An election in etcd that a member has won. One that nobody won shows as a gap in the terms. */
export interface Election {
  /** The raft term. */
  readonly term: number;
  readonly member: number;
  /** When the member first said that it leads. */
  readonly seenAt: number;
}

/** A time with faults and requests, and then the time until the cluster has settled. */
export interface Round {
  readonly number: number;
  readonly from: number;
  readonly until: number;
  /**
   * What was still not as requested when the time to settle was over. Empty: the cluster settled.
   */
  readonly unsettled: readonly string[];
}

/** The main process of a unit, as /proc of this system shows it. */
export interface Process {
  readonly unit: string;
  readonly machine: number;
  readonly pid: number;
  /** The pid inside the machine. */
  readonly innerPid: number;
  readonly startedAt: number;
  /** When the process was last seen. It lived at least until then. */
  readonly seenAt: number;
  /** When the process was first found missing; null: it still runs. */
  readonly goneAt: number | null;
}

/** A line that the program of a unit has written to its log. */
export interface Note {
  readonly what: 'begin' | 'end';
  readonly unit: string;
  readonly machine: number;
  /** The program's pid inside the machine. */
  readonly innerPid: number;
  readonly at: number;
  /** The program's `MUSTER_EPOCH`, if it has one. */
  readonly epoch?: number;
}

/**
 * What a client does to a unit. `stop` is `musterctl unload`, and `halt` is `musterctl stop`.
 * `replace` submits a changed unit file, and `roll` does so as a rolling update. `hand-stop` is
 * systemctl without muster.
 */
export type Action =
  'start' | 'stop' | 'load' | 'halt' | 'restart' | 'replace' | 'roll' | 'destroy' | 'hand-stop';

/** The content of a request. */
export type RequestContent =
  | { readonly action: Action; readonly unit: string }
  /** `musterctl accept --replace`. Only the operator asks for it. */
  | { readonly action: 'release'; readonly unit: string }
  | { readonly action: 'move'; readonly unit: string; readonly machine: number }
  | { readonly action: 'drain' | 'uncordon'; readonly machine: number }
  | {
      readonly action: 'metadata';
      readonly machine: number;
      readonly key: string;
      readonly value: string;
    };

/** A request and its result. */
export interface Request {
  /** Unique in the run. muster stores it as the name of the user, before the `@`. */
  readonly id: string;
  readonly round: number;
  /** Its content. Saved schedules use the same name. */
  readonly wish: RequestContent;
  /** Whether the client used a machine's API directly or musterctl. Unused for `hand-stop`. */
  readonly by: 'api' | 'musterctl';
  readonly via: number;
  readonly askedAt: number;
  readonly answeredAt: number;
  /**
   * `done`: the request is stored, with a write of its own. `nothing`: no write was necessary.
   * `refused`: an error after which nothing is stored. `unknown`: any other error, or no answer.
   */
  readonly outcome: 'done' | 'nothing' | 'refused' | 'unknown';
  /** The answer, for people. */
  readonly answer: string;
}

/** The change of one key by a transaction. */
export interface StoreChange {
  readonly revision: number;
  /** Without muster's prefix, for example `unit/web.service`. */
  readonly key: string;
  /** null: the key was deleted. */
  readonly record: Readonly<Record<string, unknown>> | null;
  /** The revision at which the key was created; 0: the key was deleted. */
  readonly createRevision: number;
  /** When this process got the change from its watch. */
  readonly seenAt: number;
}

/** A broken promise of muster. */
export interface Violation {
  /**
   * `I1` and so on, see the READMEs of sim and chaos. `requests`: see `checkRequests`.
   * `evidence`: the record of etcd's changes has a gap, so that the run cannot be judged.
   */
  readonly invariant: string;
  /** One sentence for people, with names, times and machines. */
  readonly text: string;
}

/** Returns ms of the monotonic clock that all machines of the lab share. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** Formats a time of that clock in seconds. */
export function clockTime(ms: number): string {
  return `${(ms / 1000).toFixed(2)} s`;
}
