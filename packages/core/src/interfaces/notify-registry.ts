import type { NotifySettings, NotifyUrls } from '../model/notify.ts';
import type { Revision } from '../model/unit.ts';

/** The settings of notifications. All methods throw {StoreUnavailableError}. */
export interface NotifyRegistry {
  /**
   * Returns null if notifications are off.
   * @throws {ConflictError} if the settings are damaged
   */
  read(): Promise<{ readonly settings: NotifySettings; readonly urls: NotifyUrls } | null>;
  /** Returns null if the stored settings are not at `settings.modRevision` (0: there are none). */
  write(settings: NotifySettings, urls: NotifyUrls): Promise<Revision | null>;
  /** Removes the settings, the URLs and the delivery state, even if they are corrupt. */
  remove(): Promise<Revision | null>;
}
