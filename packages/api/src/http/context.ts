import type {
  Clock,
  EtcdMembers,
  Explainer,
  Inspector,
  Machine,
  Origin,
  Runner,
  UnitLinter,
  UnitRegistry,
  UseSample,
} from '@muster/core';
import type { TreeStore } from '@muster/core/files';
import type { KeptFileStore, ServerSurvey, TurnPlan } from '@muster/core/recovery';
import { originOf } from './caller.ts';
import type { Exchange } from './exchange.ts';
import type { PeerContext } from './peers.ts';

/** Finds out how the servers and the members of etcd are. */
export interface ServerSource {
  /** false: the operator runs etcd. */
  readonly isManaged: boolean;
  /** Asks them now, which takes seconds if one is silent. @throws {StoreUnavailableError} */
  look(): Promise<ServerSurvey>;
  /**
   * Returns a survey of the last 20 s, and waits for one no longer than `limitMs`. null: there is
   * none, or the operator runs etcd.
   */
  recent(limitMs: number): Promise<ServerSurvey | null>;
}

/** The maintenance of the etcd that muster runs. */
interface EtcdMaintenance {
  plan(): Promise<TurnPlan>;
  /** Begins the next work, even if that stops units with `OnPartition=stop`. */
  confirm(): Promise<TurnPlan>;
}

/** The parts of musterd that the handlers of all features use. */
export interface ApiContext extends PeerContext {
  readonly units: UnitRegistry;
  readonly inspector: Inspector;
  readonly explainer: Explainer;
  /** Measures this machine's units; absent: it has none. */
  readonly meter?: { sample(): Promise<UseSample> };
  /** Tells why a machine with a member of etcd is not rebooted; absent: that is not known. */
  readonly members?: EtcdMembers;
  /** Absent: the store has no members. */
  readonly servers?: ServerSource;
  /** Absent: this is no server, or the operator runs etcd. */
  readonly maintenance?: EtcdMaintenance | undefined;
  /** Finds the ids of the members of etcd that run on a machine, without asking that machine. */
  readonly membersOn?: (machine: Machine) => Promise<readonly string[]>;
  /** Adds systemd's warnings about unit files; absent: there are only those of muster. */
  readonly linter?: UnitLinter;
  readonly self: {
    readonly machineId: string;
    readonly hostname: string;
    readonly version: string;
  };
  readonly clock: Clock;

  /** Absent: this machine runs no units. */
  readonly runner?: Runner | undefined;
  /** The files on this machine's disk; absent: it keeps none. */
  readonly trees?: TreeStore;
  /** Absent: this machine has kept no unit. */
  readonly keptFiles?: Pick<KeptFileStore, 'load'>;

  /** Returns the status of this musterd in one line. */
  readonly standing?: () => string;
  /** Returns the names of the units that are assigned to this machine; absent: there are none. */
  readonly ownUnits?: () => readonly string[];
}

/** The parts that a function needs to change the cluster for one request. */
export interface Writer {
  readonly units: UnitRegistry;
  readonly clock: Clock;
  /** The sender of the request. */
  readonly origin: Origin;
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal;
}

/** A writer that asks the scheduler's rules before it writes. */
export type PlanningWriter = Writer & { readonly explainer: Explainer };

export function writerOf({ req, signal }: Exchange, context: ApiContext): PlanningWriter {
  const { units, explainer, self, clock } = context;
  return { units, explainer, clock, signal, origin: originOf(req, self.hostname, clock.now()) };
}
