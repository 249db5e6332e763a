import type { AcmeAccount, ProxyReport, RouteHost } from '../model/route.ts';
import type { WatchedRecords } from './discovery.ts';

/** One machine's access to the records of routes. Calls throw {StoreUnavailableError}. */
export interface ProxyRegistry {
  /**
   * The routed hosts. Using `routes` or `acme` opens a watch, so only ingress machines use them.
   * The watch may be ahead of or behind those of addresses and credentials; see `isCompleteTo`.
   */
  readonly routes: WatchedRecords<RouteHost>;
  /** The cluster's ACME account, of which there is at most one. */
  readonly acme: WatchedRecords<AcmeAccount>;
  /**
   * Publishes this ingress machine's proxy report and backend ports on its lease. Only differences
   * are written, so each pass may call it. It throws while the machine is not registered. A new
   * lease gets the records of the last call at once.
   * @param report - null if the machine runs no proxy, which removes all its records
   * @param ports - by machine, the ports to which this proxy sends requests or has some open
   */
  publish(
    report: Omit<ProxyReport, 'machine' | 'modRevision'> | null,
    ports: ReadonlyMap<string, readonly number[]>,
  ): Promise<void>;
  /** Reads from etcd which ports of this machine any present proxy still uses as backends. */
  portsInUse(): Promise<ReadonlySet<number>>;
}
