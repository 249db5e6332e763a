import { checkServerIdentity } from 'node:tls';
import { generationOf } from '@muster/core';
import { machineName } from '@muster/trust';
import { createForwarder } from '../http/forwarder.ts';
import type { Forwarder, TlsMaterial } from '../http/forwarder.ts';
import { HttpError } from '../http/http-error.ts';
import { onWorker } from '../http/permission.ts';
import type { ClusterAccess } from './cluster-access.ts';

/**
 * A forwarder that talks only to the machine that it asks for. A worker publishes its own URL, so
 * the URL proves nothing: the certificate has to name the machine, and must not be revoked.
 */
export function clusterForwarder(tls: TlsMaterial, { role, registry }: ClusterAccess): Forwarder {
  return async (apiUrl, path, signal, machine) => {
    if (role === 'worker') throw new HttpError(403, 'forbidden', onWorker);
    if (!apiUrl.startsWith('https://')) {
      const message = `machine ${machine} has no TLS: run "musterctl join" there`;
      throw new HttpError(502, 'machine-unreachable', message);
    }
    const view = await registry.follow();
    const servername = machineName(machine);
    const forward = createForwarder({
      ...tls,
      servername,
      checkServerIdentity: (_, cert) =>
        view.isRevoked(machine, generationOf(cert.serialNumber))
          ? new Error('its certificate is revoked')
          : checkServerIdentity(servername, cert),
    });
    return forward(apiUrl, path, signal);
  };
}
