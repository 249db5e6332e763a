import { isIP } from 'node:net';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { MachineInOutage } from '@muster/control/common/peers';
import type { AccessRegistry } from '@muster/core/interfaces/access';
import { isMachineRole } from '@muster/core/model/access';
import type { Identity } from '@muster/core/model/access';
import type { Machine } from '@muster/core/model/machine';
import { quorumStatusOf } from '@muster/core/recovery/servers';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import type { JsonFields } from '@muster/core/text/json-fields';
import { serviceUrl } from '@muster/host/config/membership';
import { certificateHostOfUrl } from '@muster/host/machine/advertised-url';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';

export interface MachineAddress {
  readonly id: string;
  readonly address: string;
}

/**
 * Returns the last known address of each machine with a valid certificate, servers first.
 * @param present - the presence records, which are the only source of a worker's address
 */
export function lastKnownAddresses(
  holders: Iterable<Identity>,
  present: Iterable<Pick<Machine, 'id' | 'apiUrl'>> = [],
  before: readonly MachineAddress[] = [],
): MachineAddress[] {
  const latest = new Map(before.map(({ id, address }) => [id, address]));
  for (const { id, apiUrl } of present) {
    if (apiUrl !== null && URL.canParse(apiUrl)) latest.set(id, certificateHostOfUrl(apiUrl));
  }
  return [...holders]
    .filter(({ role, revoked }) => isMachineRole(role) && revoked === undefined)
    .sort((a, b) => a.role.localeCompare(b.role) || a.name.localeCompare(b.name))
    .map(({ name: id, role, address }) => ({
      id,
      address: (role === 'worker' ? latest.get(id) : undefined) ?? address ?? '',
    }))
    .filter(({ address }) => isIP(address) !== 0);
}

/** Returns the machines as this server last knew them if etcd has no leader, and else none. */
export async function machinesInOutage(
  survey: ServerSurvey | null,
  access: Pick<AccessRegistry, 'follow'>,
  state: string,
): Promise<MachineInOutage[]> {
  if (survey === null || quorumStatusOf(survey).hasLeader) return [];
  const holders = (await access.follow().catch(() => null))?.holders();
  return (await new MachineAddressFile(state).load()).map(({ id, address }) => {
    const surveyed = survey.servers.find(({ machine }) => machine === id);
    const hostname = surveyed?.name ?? holders?.get(id)?.hostname ?? address;
    return { id, names: [hostname, address], apiUrl: serviceUrl(address, 'api') };
  });
}

export function readMachineAddresses(f: JsonFields): MachineAddress[] {
  return f.objects('machines').map((m) => ({ id: m.text('id'), address: m.text('address') }));
}

/** The file `machines.json`, which lists the machines that a server polls when etcd is down. */
export class MachineAddressFile {
  readonly #file: StateFile<{ readonly machines: readonly MachineAddress[] }>;
  #machines: readonly MachineAddress[] | null = null;

  constructor(state: string) {
    this.#file = recordFile(join(state, 'machines.json'), (f) => ({
      machines: readMachineAddresses(f),
    }));
  }

  /** A damaged file counts as empty, and is replaced when the store answers. */
  async load(): Promise<readonly MachineAddress[]> {
    return this.#machines ?? (await this.#file.load().catch(() => null))?.machines ?? [];
  }

  async save(machines: readonly MachineAddress[]): Promise<void> {
    const isSame = isDeepStrictEqual(machines, await this.load());
    this.#machines = machines;
    await (isSame ? this.#file.catchUp() : this.#file.save({ machines }));
  }
}
