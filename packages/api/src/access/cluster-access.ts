import type { AccessRegistry, Holder, MachineRole } from '@muster/core';
import type { Applicant } from '@muster/protocol';
import { serverUrl } from '@muster/trust';

/** The services that the API needs in a cluster that `musterctl init` has made. */
export interface ClusterAccess {
  /** The role of this machine. */
  readonly role: MachineRole;
  readonly registry: AccessRegistry;
  readonly hooks?: MachineHooks;
  /** The port on which all servers have their API. Default: 7450. */
  readonly port?: number;
}

interface EtcdClient {
  readonly id: string;
  readonly role: MachineRole;
  readonly address: string | null;
  /** The `CN` of the machine's certificate for etcd. */
  readonly etcdUser: string;
}

type Details = Readonly<Record<string, unknown>>;

/** `replaced`: the machine joins again with another key. */
export type RevocationCause = 'revoked' | 'forgotten' | 'replaced';

/** Gives machines access to etcd, and takes it away. Both calls may be repeated. */
export interface MachineHooks {
  /**
   * Called when the token and the machine-id have been checked, before anything is stored. An error
   * refuses the machine.
   * @returns the `details` of the answer
   */
  admit(
    machine: Applicant & EtcdClient & { readonly details: Details },
    signal: AbortSignal,
  ): Promise<Details>;
  revoke(machine: EtcdClient, why: RevocationCause): Promise<void>;
}

export function serverUrls(holders: Iterable<Holder>, { port }: ClusterAccess): string[] {
  const urls = [...holders].flatMap(({ role, address, revoked }) =>
    role === 'server' && address !== null && revoked === undefined ? serverUrl(address, port) : [],
  );
  return [...new Set(urls)].sort();
}
