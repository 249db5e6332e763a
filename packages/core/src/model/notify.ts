import type { Origin, Revision } from './unit.ts';

export const notifyFormats = ['json', 'text', 'chat'] as const;
export const maxNotifyAfterMs = 24 * 3600_000;

/** The settings of alerts about problems, stored under `notify`. The secret URLs are kept apart. */
export interface NotifySettings {
  readonly hasWebhook: boolean;
  /** The service that is run for each alert instead of calling a webhook, or null. */
  readonly unit: string | null;
  readonly hasHeartbeat: boolean;
  readonly format: (typeof notifyFormats)[number];
  /** A problem is reported once it has lasted this long in total. */
  readonly afterMs: number;
  /** Deploys that were stored after this etcd revision are announced. Absent if none are. */
  readonly deploysAfter?: Revision;
  readonly origin: Origin;
  readonly modRevision: Revision;
}

/** The URLs are secrets. They are stored beside the values of credentials. */
export interface AlertWebhookUrls {
  readonly webhook: string | null;
  readonly heartbeat: string | null;
}

/** An ongoing problem that was alerted. `key` names what is affected, whatever the symptom. */
export interface OngoingAlert {
  readonly key: string;
  readonly code: string;
  readonly title: string;
  /** The full id of a commit that has failed. Another commit is a new alert with the same key. */
  readonly commit?: string;
  /**
   * The first few services that were down when it was sent. At its end, those that still are.
   * It is absent in alerts about etcd's majority, and in those that were stored up to 0.6.0.
   */
  readonly down?: readonly string[];
}

export interface AlertEvent extends OngoingAlert {
  /** The id stays the same when the alert is resent, so that receivers can drop duplicates. */
  readonly id: string;
  readonly state: 'began' | 'ended';
  readonly why: string;
  /** The next steps, one in each line. An end has none, and a stored queue may lack them. */
  readonly remedy?: string;
  /**
   * The commands to run if the machine is lost for good, or after the rollback of an OS update.
   * For a commit, the command that shows its log.
   */
  readonly recovery?: readonly string[];
  /** When the problem began or ended, in ms since the epoch. */
  readonly at: number;
}

/** The delivery state of alerts, stored under `notified` before each send for the next leader. */
export interface AlertState {
  readonly open: readonly OngoingAlert[];
  /** The queue of undelivered alerts, oldest first. */
  readonly unsent: readonly AlertEvent[];
  /** The number of older alerts that were dropped because `unsent` was full. */
  readonly dropped: number;
  /** The last revision of each project that was announced as deployed. */
  readonly announced?: readonly { readonly project: string; readonly number: number }[];
  /** The error of the last delivery, and since when deliveries fail, in ms since the epoch. */
  readonly failure?: { readonly why: string; readonly since: number } | undefined;
  readonly modRevision: Revision;
}

const webhookServices = [
  ['discord', /^(?:\w+\.)?discord(?:app)?\.com$/],
  ['google-chat', /^chat\.googleapis\.com$/],
  ['ntfy', /^ntfy\./],
  ['slack', /^hooks\.slack\.com$/],
  ['teams', /\.(?:logic\.azure|api\.powerplatform)\.com$/],
  ['telegram', /^api\.telegram\.org$/],
] as const;

/** Recognises a well-known service by the host of its webhook. */
export function webhookServiceOf(url: {
  readonly hostname: string;
}): (typeof webhookServices)[number][0] | undefined {
  return webhookServices.find(([, hosts]) => hosts.test(url.hostname))?.[0];
}
