import type { NotifySettings, OngoingAlert, AlertWebhookUrls } from '../model/notify.ts';
import type { Revision } from '../model/unit.ts';

/** The settings of notifications. All methods throw {StoreUnavailableError}. */
export interface AlertSettingsRegistry {
  /**
   * Returns null if notifications are off.
   * @throws {ConflictError} if the settings are damaged
   */
  read(): Promise<{ readonly settings: NotifySettings; readonly urls: AlertWebhookUrls } | null>;
  /**
   * Returns the alerts that have begun and not ended, and the id of the last restore or recovery.
   * @throws {ConflictError} if a record is damaged
   */
  readOpen(): Promise<{ readonly restore: string | null; readonly open: readonly OngoingAlert[] }>;
  /** Returns null if the stored settings are not at `settings.modRevision` (0: there are none). */
  write(settings: NotifySettings, urls: AlertWebhookUrls): Promise<Revision | null>;
  /** Removes the settings, the URLs and the delivery state, even if they are corrupt. */
  remove(): Promise<Revision | null>;
}
