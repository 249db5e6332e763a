import type { ResticVariables } from '@muster/core/data/restic-env';
import type { ServedBundles } from '@muster/core/interfaces/bundle-store';
import type { ImageInspector } from '@muster/core/interfaces/containers';
import type { EtcdMemberProber } from '@muster/core/interfaces/etcd-members';
import type { ExecRunner } from '@muster/core/interfaces/exec';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import type { UnitInspector } from '@muster/core/interfaces/inspector';
import type { UnitLinter } from '@muster/core/interfaces/unit-linter';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Identity } from '@muster/core/model/access';
import type { Machine } from '@muster/core/model/machine';
import type { LocalTraffic } from '@muster/core/model/traffic';
import type { Origin } from '@muster/core/model/unit';
import type { UsageSample } from '@muster/core/model/usage';
import type { UsageHistorySource } from '@muster/core/model/usage-history';
import type { KeptUnitFileStore } from '@muster/core/recovery/kept';
import type {
  LocalEtcdReport,
  RestoreNoticeOutcome,
  SignedRestoreNotice,
} from '@muster/core/recovery/notice';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import type { Clock } from '@muster/core/runtime/clock';
import type { Log } from '@muster/core/runtime/log';
import type { EtcdMaintenanceDecision } from '@muster/core/status/maintenance-turn';
import type {
  AlertTestResultBody,
  DiskFreedBody,
  DiskUsageBody,
  MachineDetailsBody,
} from '@muster/protocol/bodies';
import type { ClusterAuthServices } from './cluster-access.ts';
import type { PeerContext } from './peers.ts';

/** Reports the health of the servers and of the members of etcd. */
export interface ServerHealthSource {
  /** True if muster runs etcd, and false if the operator does. */
  readonly isManaged: boolean;
  /** The cached survey, if it is at most 20 s old. */
  readonly last?: ServerSurvey | null;
  /**
   * Polls the servers, which takes seconds if one is down.
   * @throws {StoreUnavailableError}
   */
  look(): Promise<ServerSurvey>;
  /**
   * Returns a survey that is at most 20 s old, and waits up to `limitMs` for one. Returns null if
   * there is none, or if the operator runs etcd.
   */
  recent(limitMs: number): Promise<ServerSurvey | null>;
}

/** The maintenance of the etcd that muster runs. */
interface EtcdMaintenance {
  plan(): Promise<EtcdMaintenanceDecision>;
  /** Begins the next restart or defragmentation, even if units with `OnPartition=stop` stop. */
  confirm(): Promise<EtcdMaintenanceDecision>;
}

/** Yields the bytes of a new backup. An error before the first chunk becomes the response. */
export type BackupStreamFactory = (
  files: 'all' | 'available' | 'none',
  signal: AbortSignal,
) => AsyncIterable<Uint8Array>;

/**
 * Tests a backup storage, and returns the projects' key once the storage has it. A storage that
 * `isNew` to the cluster gets `knownKey`, or else a random one.
 */
export type BackupStorageClaimer = (
  claim: {
    readonly variables: ResticVariables;
    readonly clusterId: string;
    readonly knownKey: string | undefined;
    readonly isReadOnly: boolean;
  },
  signal: AbortSignal,
) => Promise<{ readonly projectsKey: string; readonly isNew: boolean }>;

/** Reports this machine's view of the store, and accepts restore notices. It needs no etcd. */
export interface LocalEtcdStatusApi {
  report(): Promise<LocalEtcdReport>;
  /** @throws {InvalidInputError} if the signature is wrong */
  take(notice: SignedRestoreNotice): Promise<RestoreNoticeOutcome>;
  /** Whether this machine has heard that the certificate is revoked. */
  isRevoked(certificate: {
    readonly name: string;
    readonly generation: number;
    readonly expiresAt: number;
  }): boolean;
}

/** Sends a test message to each target. Returns an empty list if notifications are off. */
export type SendTestAlert = (
  signal: AbortSignal,
  unstored?: Awaited<ReturnType<UnitRegistry['notify']['read']>>,
) => Promise<AlertTestResultBody['calls']>;

/** The metrics of this musterd, for Prometheus. */
export interface PrometheusExporter {
  readonly contentType: string;
  readonly render: () => Promise<string>;
}

/** The disk of this machine. It needs no etcd. */
export interface LocalDisk {
  measure(): Promise<DiskUsageBody>;
  /** Removes the caches, images and bundles that nothing needs. */
  free(): Promise<DiskFreedBody>;
  /**
   * Returns a sentence about the last measurement. If that is too old, it begins another, and
   * waits up to `waitMs` for it. Never rejects.
   */
  describeLargestPart(limits: { maxAgeMs: number; waitMs: number }): Promise<string | undefined>;
}

/** The parts of musterd that the control plane and the handlers of the API use. */
export interface ControlContext extends PeerContext {
  readonly units: UnitRegistry;
  readonly inspector: UnitInspector;
  readonly explainer: PlacementExplainer;
  /** Measures the resource usage of this machine's units. Absent if it runs none. */
  readonly meter?: { sample(): Promise<UsageSample> };
  readonly usageHistory?: UsageHistorySource;
  readonly readDetails?: () => Promise<NonNullable<MachineDetailsBody['details']>>;
  /** Returns null on a machine without the proxy. */
  readonly traffic?: () => LocalTraffic | null;
  /** Used to explain why a machine with a member of etcd cannot reboot yet. */
  readonly members?: EtcdMemberProber;
  /** Absent if the store is not etcd, and so has no members. */
  readonly servers?: ServerHealthSource;
  /** Absent on a worker, and if the operator runs etcd. */
  readonly maintenance?: EtcdMaintenance | undefined;
  /** Finds the ids of the members of etcd that run on a machine, without asking that machine. */
  readonly membersOn?: (machine: Machine) => Promise<readonly string[]>;
  /** Adds systemd's warnings about unit files. Without it, there are only muster's own. */
  readonly linter?: UnitLinter;
  readonly self: {
    readonly machineId: string;
    readonly hostname: string;
    readonly version: string;
  };
  readonly clock: Clock;

  /** Executes the commands of `musterctl run`. Absent if this machine runs no units. */
  readonly runner?: ExecRunner | undefined;
  /** Deletes a project's directories here. Absent if this machine cannot run projects with limits. */
  readonly removeProjectData?: (project: string) => Promise<void>;
  /** Deletes a copy of a unit's data on this machine. Absent if musterd does not run as root. */
  readonly removeLocalCopy?: (copy: { readonly paths: readonly string[] }) => Promise<void>;
  readonly containers?: ImageInspector;
  readonly disk?: LocalDisk;
  /** The bundles on this machine's disk. Absent if it stores none. */
  readonly bundles?: ServedBundles;
  /** The files of the units that this machine has kept since a restore, if any. */
  readonly keptFiles?: Pick<KeptUnitFileStore, 'load'>;

  /** Returns the status of this musterd in one line. */
  readonly standing?: () => string;
  /** False if `agent.enabled` is off and no unit is left, so that this machine has no presence. */
  readonly hasAgent?: boolean;
  /** Returns the names of the units that are assigned to this machine. */
  readonly ownUnits?: () => readonly string[];
  /** Tokens, certificates and revocations. Absent if the cluster was set up by hand. */
  readonly access?: ClusterAuthServices;
  /** Serves `/v1/local/store`. Absent if the cluster was set up by hand. */
  readonly localStore?: LocalEtcdStatusApi | undefined;
  /** Gets the address of each server that asks for `/v1/local/store`, which needs no etcd. */
  readonly onServerCall?: ((address: string) => void) | undefined;
  /** Resolves when this server's firewall lets a machine reach etcd from that address. */
  readonly admitToEtcd?:
    | ((machine: Pick<Identity, 'name' | 'generation'>, address: string) => Promise<void>)
    | undefined;
  /** Absent if muster does not run the etcd of this cluster. */
  readonly backups?: BackupStreamFactory;
  readonly claimBackupStorage?: BackupStorageClaimer;
  readonly testNotify?: SendTestAlert;
  /** Renders `/metrics`. If absent, that path does not exist. */
  readonly metrics?: PrometheusExporter;

  // These are for work that outlives its request.
  readonly log?: Log;
  /** Writes one line for each change and each refusal. */
  readonly audit?: (fields: object) => void;
  /** Aborts when the API server closes. */
  readonly closing?: AbortSignal;
}

/**
 * Returns the getter of a value that each server has once, such as a limit or a cache. The getter
 * needs the very object that a handler was given, because a copy would get a new value.
 */
export function perServer<T>(
  create: (context: ControlContext) => T,
): (context: ControlContext) => T {
  const values = new WeakMap<ControlContext, T>();
  return (context) => values.getOrInsertComputed(context, () => create(context));
}

/** The parts that a function needs to change the cluster for one request. */
export interface WriteContext {
  readonly units: UnitRegistry;
  readonly clock: Clock;
  /** The sender of the request. */
  readonly origin: Origin;
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal;
}

/** A write context that can check a change against the scheduler's rules first. */
export type PlanningWriteContext = WriteContext & { readonly explainer: PlacementExplainer };

/** Counts the bytes that a project is about to store. */
export interface ProjectByteBudget {
  /** @throws {RequestError} `over-budget`, in which case the bytes are not counted */
  spend(store: 'etcd' | 'files', bytes: number): void;
}
