import type { CallMetricsObserver } from '@muster/core/runtime/call-observer';
import { isErrorResponse } from './connectivity.ts';
import type { Store, Txn } from './store.ts';

/** Receives events about the connection to the store, for metrics. Its methods must not throw. */
export interface StoreMetricsObserver {
  /**
   * Operations are `read`, `write`, `lease-grant`, `lease-renew`, `lease-left`, `lease-revoke` and
   * `compact`.
   */
  readonly call: CallMetricsObserver;
  /**
   * Called with the first result, and whenever the store starts or stops answering.
   * @param error - why the store does not answer
   */
  readonly contact: (isUnbroken: boolean, error?: unknown) => void;
  /** A watch stream was opened. */
  readonly watchOpened: () => void;
  /** A watch stream broke or could not be opened. Its owner opens another one. */
  readonly watchFailed: () => void;
  /** An informer listed all keys of its ranges again instead of resuming its watch. */
  readonly fullRead: () => void;
  /** The result of renewing this machine's lease. `gone`: the lease had ended. */
  readonly leaseRenewal: (result: 'renewed' | 'gone' | 'unanswered') => void;
}

/** Returns the same store with every call and watch reported to the observer. */
export function storeWithMetrics(observer: StoreMetricsObserver, store: Store): Store {
  const call = async <T>(operation: string, act: () => Promise<T>): Promise<T> => {
    const ended = observer.call(operation);
    try {
      const value = await act();
      ended('ok');
      return value;
    } catch (error) {
      ended(isErrorResponse(error) ? 'refused' : 'unanswered');
      throw error;
    }
  };
  return {
    txn: (txn) => call(isRead(txn) ? 'read' : 'write', () => store.txn(txn)),
    grantLease: (ttlSeconds) => call('lease-grant', () => store.grantLease(ttlSeconds)),
    renewLease: (lease, ms, attempt) =>
      call('lease-renew', () => store.renewLease(lease, ms, attempt)),
    leaseLeft: (lease) => call('lease-left', () => store.leaseLeft(lease)),
    revokeLease: (lease) => call('lease-revoke', () => store.revokeLease(lease)),
    logPosition: (key) => call('read', () => store.logPosition(key)),
    compact: (revision) => call('compact', () => store.compact(revision)),
    watch: (ranges, listener) =>
      store.watch(ranges, {
        opened: (revision) => {
          observer.watchOpened();
          listener.opened(revision);
        },
        events: (range, events, revision) => listener.events(range, events, revision),
        failed: (error) => {
          observer.watchFailed();
          listener.failed(error);
        },
      }),
    close: () => store.close(),
  };
}

function isRead({ success }: Txn): boolean {
  return success.every(({ type }) => type === 'get');
}
