/**
 * `musterctl init`, `join` and `leave` need etcd and systemd, so musterctl starts `musterd setup`
 * for them. These are the messages on the IPC channel between the two.
 */

export interface InitRequest {
  readonly verb: 'init';
  readonly address?: string;
  /** The endpoints of an external etcd, separated by commas. */
  readonly etcd?: string;
  readonly etcdCa?: string;
  readonly etcdCert?: string;
  readonly etcdKey?: string;
}

export interface JoinRequest extends Omit<InitRequest, 'verb' | 'etcd'> {
  readonly verb: 'join';
  readonly servers: readonly string[];
  /** The join token, or null if the machine authenticates with its existing certificate. */
  readonly token: string | null;
  /** How long to retry while no server responds. */
  readonly waitMs: number;
}

export interface SetAddressRequest {
  readonly verb: 'set-address';
  readonly address?: string;
}

export interface LeaveRequest {
  readonly verb: 'leave';
  readonly isForced: boolean;
  readonly isDryRun: boolean;
  /** Whether a person would answer a question, which `--yes` rules out. */
  readonly canPrompt: boolean;
  readonly leavesData: boolean;
}

export interface RecoverRequest {
  readonly verb: 'recover';
  readonly address?: string;
  /** Go on although the cluster has a majority, or another server has newer data. */
  readonly isForced: boolean;
  /** Replace the cluster's certificate authorities. */
  readonly hasNewKeys?: true;
}

export interface RestoreRequest extends Omit<RecoverRequest, 'verb'> {
  readonly verb: 'restore';
  /** The absolute path of the backup. */
  readonly file: string;
  /** The absolute paths of the age key files that decrypt the backup. */
  readonly identityFiles: readonly string[];
  /** The logins and machines that are revoked before the API opens. */
  readonly revoke: readonly string[];
  /** Makes a separate cluster for a rehearsal, which has only these projects. */
  readonly trial?: TrialRequest;
  readonly isDryRun: boolean;
}

export interface TrialRequest {
  readonly projects: readonly string[];
  /** The networks of `--allow-outgoing`, or the word `any`. */
  readonly allow?: readonly string[] | undefined;
}

/** Returns the options that ask for a trial. The same request gives the same list. */
export function trialArguments(trial: TrialRequest | null | undefined): string[] {
  if (trial == null) return [];
  const projects = trial.projects.toSorted().map((name) => `--project=${name}`);
  const allow = (trial.allow ?? []).toSorted().map((network) => `--allow-outgoing=${network}`);
  return ['--trial', ...projects, ...allow];
}

/** Makes this machine's musterd trust a restored or replaced etcd, while keeping its units. */
export interface TrustRestoredEtcdRequest {
  readonly verb: 'accept';
  readonly isDryRun: boolean;
}

/** The first message that musterctl sends to `musterd setup`. Later ones confirm a prompt. */
export type SetupRequest =
  | InitRequest
  | JoinRequest
  | LeaveRequest
  | RestoreRequest
  | RecoverRequest
  | SetAddressRequest
  | TrustRestoredEtcdRequest;

/** A message of `musterd setup`. The last three types are errors, named after exit statuses. */
export interface SetupMessage {
  readonly type: 'step' | 'say' | 'note' | 'ask' | 'failed' | 'usage' | 'unreachable';
  readonly text: string;
  /** Facts for programs, which `-o json` prints at the end. An empty step only carries these. */
  readonly fields?: object | undefined;
}
