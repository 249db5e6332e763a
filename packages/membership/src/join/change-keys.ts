import { readFile, rm } from 'node:fs/promises';
import { tlsPaths } from '@muster/host/config/membership';
import { writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import type { IssuedCertificates } from '@muster/protocol/bodies';
import { lastActedOnRevision } from '@muster/registry/view/store-identity';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { ensureMachineKey, saveCertificates } from '@muster/servers/members/own-certificates';
import { caFingerprintOf } from '@muster/trust/keys';
import { stopMusterd } from '../setup/services.ts';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';

/** A join with a token of other CAs than this machine trusts, as after `--new-keys`. */
export interface KeyChange {
  /** A new key, because a copy of the old one would work with the new, public certificates. */
  readonly key: string;
  /** These make the server refuse if it has another cluster, or the keys that were replaced. */
  readonly details: Readonly<Record<string, unknown>>;
  readonly install: (credentials: IssuedCertificates) => Promise<void>;
}

export function otherClusterError({ membership }: Setup): SetupError {
  const leave = membership === null ? 'leave --force' : 'leave';
  return new SetupError(
    `this machine belongs to another cluster than the token, or has newer keys; to change its cluster, run "musterctl ${leave}" first`,
  );
}

/**
 * Returns null unless this machine trusts another CA than that of the token.
 * @throws {SetupError} if it does, and cannot be a member of the token's cluster
 */
export async function prepareKeyChange(
  setup: Setup,
  fingerprint: string,
): Promise<KeyChange | null> {
  const { state } = setup.config;
  const etcd = new LocalEtcd(state);
  if (setup.membership === null && (await etcd.token()) === null) return null;
  const paths = tlsPaths(state, 'api');
  if (caFingerprintOf(await readFile(paths.ca, 'utf8')) === fingerprint) return null;
  const known = await new EtcdIdentityFile(state).load();
  if (setup.membership?.etcd !== null || known === null) throw otherClusterError(setup);
  // The key is saved before its use, because the server expects the same one in a repeated join.
  const nextKey = `${paths.key}.${fingerprint.slice(0, 12)}`;
  const key = await ensureMachineKey(state, nextKey);
  const actedOn = Math.max(lastActedOnRevision(known), known.restore?.firstRevision ?? 0);
  return {
    key,
    details: { memberOf: known.clusterId, actedOn },
    install: async (credentials) => {
      await stopMusterd(setup);
      // A running etcd would go on trusting the CA that it has read at its start.
      setup.step("setting etcd's data aside");
      await etcd.setAside();
      setup.step('replacing the keys');
      await writeFileAtomically(paths.key, key, 0o600);
      await saveCertificates(state, credentials);
      await rm(nextKey);
    },
  };
}
