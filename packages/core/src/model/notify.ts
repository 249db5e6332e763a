import type { Origin, Revision } from './unit.ts';

export const notifyFormats = ['json', 'text', 'chat'] as const;
export const maxNotifyAfterMs = 24 * 3600_000;

/** Says who is told about causes. It is stored under `notify`, without the URLs. */
export interface NotifySettings {
  readonly hasWebhook: boolean;
  /** This service is run instead of a webhook. */
  readonly unit: string | null;
  readonly hasHeartbeat: boolean;
  readonly format: (typeof notifyFormats)[number];
  /** A cause begins when it has held this long in total. */
  readonly afterMs: number;
  readonly origin: Origin;
  readonly modRevision: Revision;
}

/** The URLs are secrets. They are stored beside the values of credentials. */
export interface NotifyUrls {
  readonly webhook: string | null;
  readonly heartbeat: string | null;
}

/** A cause whose beginning is reported. Its key names what it is about, whatever the symptom is. */
export interface OpenCause {
  readonly key: string;
  readonly code: string;
  readonly title: string;
}

export interface CauseChange extends OpenCause {
  /** The id stays the same if the change is sent again. */
  readonly id: string;
  readonly state: 'began' | 'ended';
  readonly why: string;
  /** In ms since the epoch. */
  readonly at: number;
}

/** The leader stores this under `notified` before each call, so that the next leader can go on. */
export interface Notified {
  readonly open: readonly OpenCause[];
  /** The oldest change comes first. */
  readonly unsent: readonly CauseChange[];
  /** So many older changes have found no room in `unsent`. */
  readonly dropped: number;
  /** Says why the last call has failed, and since when calls fail, in ms since the epoch. */
  readonly failure?: { readonly why: string; readonly since: number } | undefined;
  readonly modRevision: Revision;
}
