import { CredentialInstaller } from '@muster/agent/credentials/credential-controller';
import { credentialFetcherForEtcd } from '@muster/agent/credentials/local-credentials';
import type { FetchCredentialValue } from '@muster/agent/credentials/local-credentials';
import type { KeptUnitFileCollector } from '@muster/agent/outages/kept-files';
import { createApiClient } from '@muster/client/client';
import { messageOf } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import type { Config } from '@muster/host/config/config-model';
import { readMembership, tlsPaths, serviceUrl } from '@muster/host/config/membership';
import type { ComponentContext } from '@muster/host/config/running-config';
import { readApiTls } from '@muster/host/config/tls-files';
import type { Registry } from '@muster/registry/registry';
import type { LocalExecRunner } from '@muster/systemd/runs/machine-runner';
import { serverName } from '@muster/trust/names';
import { openCredentialFiles } from './credential-files.ts';

export function credentialFetcher(config: Config, registry: Registry): FetchCredentialValue {
  return config.membership?.role === 'worker'
    ? serverCredentialFetcher(config.state, registry.members.hostInUse)
    : credentialFetcherForEtcd(registry.units.credentials);
}

/** Returns undefined with --user or --dev, where units get no credentials. */
export function createCredentialController(
  { config, registry, env, clock }: ComponentContext & { readonly registry: Registry },
  { kept, runs, log }: { kept: KeptUnitFileCollector; runs: LocalExecRunner; log: Log },
): CredentialInstaller | undefined {
  const files = openCredentialFiles(config, env);
  if (files === null) return undefined;
  const store = registry.units.credentials;
  return new CredentialInstaller({
    files,
    fetch: credentialFetcher(config, registry),
    registry: registry.agent,
    watched: registry.credentials,
    store,
    kept,
    runs,
    clock,
    log,
  });
}

const timeoutMs = 3_000;

/**
 * Fetches credential values from the servers' API, as a worker has to. A server that refuses or
 * fails may be cut off from the others, so the next one is asked. Servers and certificates are read
 * each time, because they change.
 * @param reachable - returns the server whose etcd is in use. When that changes, the new server is
 *   asked first.
 */
function serverCredentialFetcher(
  state: string,
  reachable: () => string | null,
): FetchCredentialValue {
  let lastReachable: string | null = null;
  let lastGood: string | null = null;
  return async (name) => {
    const membership = await readMembership(state);
    if (membership === null || typeof membership === 'string')
      throw new Error(membership ?? 'this machine has left its cluster');
    const tls = { ...(await readApiTls(tlsPaths(state, 'api'))), servername: serverName };
    if (reachable() !== lastReachable) lastGood = lastReachable = reachable();
    const rank = (address: string): number => (address === lastGood ? 0 : 1);
    const failures = new Set<string>();
    for (const address of membership.servers.toSorted((a, b) => rank(a) - rank(b))) {
      try {
        const client = createApiClient({ endpoint: serviceUrl(address, 'api'), tls, timeoutMs });
        const found = await client.credentialValue(name);
        lastGood = address;
        return found;
      } catch (error) {
        failures.add(messageOf(error));
      }
    }
    throw new Error([...failures].join('; '));
  };
}
