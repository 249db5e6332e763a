import { CredentialKeeper, fetchFromStore } from '@muster/agent';
import type { FetchValue, KeptFiles } from '@muster/agent';
import type { Clock, Log } from '@muster/core';
import type { Config } from '@muster/host';
import type { Registry } from '@muster/registry';
import type { MachineRunner } from '@muster/systemd';
import { openCredentialFiles } from './credential-files.ts';
import { fetchFromServers } from './fetch-from-servers.ts';

export function valueFetcher(config: Config, registry: Registry): FetchValue {
  return config.membership?.role === 'worker'
    ? fetchFromServers(config.state, registry.members.hostInUse)
    : fetchFromStore(registry.units.credentials);
}

/** Returns undefined if this musterd gives its units no credentials. */
export function createCredentialKeeper(
  { config, env, clock, log }: { config: Config; env: NodeJS.ProcessEnv; clock: Clock; log: Log },
  registry: Registry,
  kept: KeptFiles,
  runs: MachineRunner,
): CredentialKeeper | undefined {
  const files = openCredentialFiles(config, env);
  if (files === null) return undefined;
  const store = registry.units.credentials;
  return new CredentialKeeper({
    files,
    fetch: valueFetcher(config, registry),
    registry: registry.agent,
    watched: registry.credentials,
    store,
    kept,
    runs,
    clock,
    log,
  });
}
