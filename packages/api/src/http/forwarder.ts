import { createPeers, getFromPeer } from './peers.ts';
import type { PeerContext, TlsMaterial } from './peers.ts';

/** Adapts `Peers` for the packages that still pass the option `forward`. The API does not use it. */
export function createForwarder(
  tls: TlsMaterial | null,
  access?: Parameters<typeof createPeers>[1] & PeerContext['access'],
) {
  const peers = createPeers(tls, access);
  const forward = (apiUrl: string, path: string, signal: AbortSignal, machine = '') =>
    getFromPeer({ peers }, { machine, apiUrl, path, signal });
  return Object.assign(forward, { peers });
}

export type Forwarder = (
  apiUrl: string,
  path: string,
  signal: AbortSignal,
  machine: string,
) => unknown;
