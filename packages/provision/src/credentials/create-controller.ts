import { CredentialController, credentialFetcherForEtcd } from '@muster/agent';
import type { FetchCredentialValue, KeptUnitFileCollector } from '@muster/agent';
import type { Log } from '@muster/core';
import type { ComponentContext, Config } from '@muster/host';
import type { Registry } from '@muster/registry';
import type { MachineRunner } from '@muster/systemd';
import { openCredentialFiles } from './credential-files.ts';
import { serverCredentialFetcher } from './fetch-from-servers.ts';

export function credentialFetcher(config: Config, registry: Registry): FetchCredentialValue {
  return config.membership?.role === 'worker'
    ? serverCredentialFetcher(config.state, registry.members.hostInUse)
    : credentialFetcherForEtcd(registry.units.credentials);
}

/** Returns undefined with --user or --dev, where units get no credentials. */
export function createCredentialController(
  { config, registry, env, clock }: ComponentContext & { readonly registry: Registry },
  { kept, runs, log }: { kept: KeptUnitFileCollector; runs: MachineRunner; log: Log },
): CredentialController | undefined {
  const files = openCredentialFiles(config, env);
  if (files === null) return undefined;
  const store = registry.units.credentials;
  return new CredentialController({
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
