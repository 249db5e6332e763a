import type { Unsubscribe } from '@muster/core/runtime/clock';
import type { Provider } from './provider.ts';

/** Says whether this machine follows the cluster's setting of encryption. */
export interface TunnelReadiness {
  isReady(): boolean;
  /** Rejects with the reason if the tunnel does not get ready soon. */
  untilReady(signal: AbortSignal): Promise<void>;
  onReady(listener: () => void): Unsubscribe;
}

/** Holds back all units while they could talk to other machines in clear text by mistake. */
export function tunnelProvider(tunnel: TunnelReadiness): Provider {
  return {
    mayBeNeeded: () => !tunnel.isReady(),
    need: () => (attempt) => tunnel.untilReady(attempt.signal),
    onChange: (listener) => tunnel.onReady(listener),
  };
}
