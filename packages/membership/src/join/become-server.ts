import { ApiError } from '@muster/client/api-error';
import { createApiClient } from '@muster/client/client';
import { urlOfAddress } from '@muster/client/join-cluster';
import { projectMachineMismatch } from '@muster/core/confinement/machines';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { metadataMismatch } from '@muster/core/options/metadata-expression';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { roleMetadataKey, tlsPaths } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { readApiTls } from '@muster/host/config/tls-files';
import { serverName } from '@muster/trust/names';
import { splitJoinToken } from '@muster/trust/tokens';
import { connectToEtcd } from '../setup/connection.ts';
import type { Setup } from '../setup/setup.ts';

/** Asks a server whether a token is valid and for servers. */
export async function isServerToken(
  { config }: Setup,
  { servers, token }: { readonly servers: readonly string[]; readonly token: string },
): Promise<boolean> {
  const tls = { ...(await readApiTls(tlsPaths(config.state, 'api'))), servername: serverName };
  const client = createApiClient({ endpoint: servers.map(urlOfAddress).join(','), tls });
  try {
    return (await client.tokenRole(splitJoinToken(token).secret)).role === 'server';
  } catch (error) {
    if (error instanceof ApiError && error.status < 500) return false;
    throw error;
  }
}

/** Asks the operator if units would have to leave this worker once it is a server. */
export async function confirmNewRole(setup: Setup, membership: Membership): Promise<void> {
  const { registry } = await connectToEtcd(setup, membership);
  const units = unitsOnlyForWorkers((await registry.units.cluster()).snapshot(), setup.facts.id);
  if (units.length === 0) return;
  setup.note(
    `These units may not run on a server. They move away, or stop if they cannot: ${units.join(', ')}`,
  );
  await setup.ask('Make this machine a server?');
}

function unitsOnlyForWorkers(snapshot: ClusterSnapshot, machine: string): string[] {
  const metadata = { ...snapshot.machines.get(machine)?.metadata, [roleMetadataKey]: 'server' };
  const hasToLeave = (unit: string, hash: string): boolean => {
    const limits = snapshot.limits.get(snapshot.units.get(unit)?.project?.name ?? '');
    if (limits !== undefined && projectMachineMismatch(limits, metadata) !== null) return true;
    return metadataMismatch(unitFactsIn(snapshot, unit, hash).requirements, metadata) !== null;
  };
  return [...snapshot.assignments.values()]
    .flatMap((byMachine) => byMachine.get(machine) ?? [])
    .filter(({ unit, hash }) => hasToLeave(unit, hash))
    .map(({ unit }) => unit)
    .toSorted();
}
