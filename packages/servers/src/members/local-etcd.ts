import { existsSync } from 'node:fs';
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { bracketIpv6, tlsPaths, serviceUrl } from '@muster/host/config/membership';
import { systemctl } from '@muster/host/runtime/run-program';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { withElectionTimeout, withLargeClusterSettings } from './etcd-tuning.ts';
import { installedEtcdVersion, minorVersionOf } from './etcd-version.ts';

export const etcdService = 'muster-etcd.service';

const defaultQuotaBytes = 2 ** 31;

export interface EtcdMemberConfig {
  readonly name: string;
  readonly address: string;
  /** If set, an etcd without data creates a new cluster. If not, it joins one or fails to start. */
  readonly isNew?: true;
  /** The peer URLs of the other members. */
  readonly peers: readonly string[];
  /** etcd's initial cluster token: the id of an added member, or any unique text for the first. */
  readonly token: string;
  /** The size limit of the database. If absent, etcd's default applies. */
  readonly quotaBytes?: number;
  /** Whether the cluster has the setting `etcd=large`. */
  readonly isLarge?: boolean | undefined;
}

/** The etcd of this server: its files below the state directory, and its service. */
export class LocalEtcd {
  /** The file with etcd's keys and values. */
  readonly database: string;
  readonly #state: string;
  readonly #directory: string;
  readonly #environment: string;

  constructor(state: string) {
    this.#state = state;
    this.#directory = join(state, 'etcd');
    this.#environment = join(this.#directory, 'etcd.env');
    this.database = join(this.#directory, 'data/member/snap/db');
  }

  /** Returns the initial cluster token in `etcd.env`, or null if etcd is not set up. */
  async token(): Promise<string | null> {
    const text = await readFileIfPresent(this.#environment);
    return /^ETCD_INITIAL_CLUSTER_TOKEN=(.+)$/m.exec(text ?? '')?.[1] ?? null;
  }

  /** Returns the limit of the database's size that etcd gets at its next start. */
  async quotaBytes(): Promise<number> {
    return quotaIn((await readFileIfPresent(this.#environment)) ?? '');
  }

  /** Returns the quota of the running etcd, which the status of etcd 3.5 does not include. */
  async runningQuotaBytes(): Promise<number> {
    // The service copies `etcd.env` at its start. The copy can be missing (older unit) or empty
    // (full disk).
    const copy = (await readFileIfPresent(`${this.#environment}.started`)) ?? '';
    return copy === '' ? this.quotaBytes() : quotaIn(copy);
  }

  /** Returns the address at which etcd listens when it starts, or null if it is not set up. */
  async address(): Promise<string | null> {
    const text = await readFileIfPresent(this.#environment);
    const url = /^ETCD_INITIAL_ADVERTISE_PEER_URLS=["']?https:\/\/\[?([^\s\],]+)\]?:\d+/m;
    return url.exec(text ?? '')?.[1] ?? null;
  }

  /** Replaces the address in all URLs of `etcd.env`, including those that the operator added. */
  async setAddress(address: string): Promise<void> {
    const [text, former] = [await readFileIfPresent(this.#environment), await this.address()];
    if (text === null || former === null) return;
    const changed = text.replaceAll(`//${bracketIpv6(former)}:`, `//${bracketIpv6(address)}:`);
    await writeFileAtomically(this.#environment, changed, 0o600);
  }

  hasData(): boolean {
    return existsSync(join(this.#directory, 'data/member/wal'));
  }

  /** Writes `etcd.env`. Existing data, for example that of `musterd --dev`, is kept. */
  async configure(setup: EtcdMemberConfig): Promise<void> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    const variables = etcdVariables(this.#state, setup, await installedEtcdVersion());
    const lines = Object.entries(variables).map(([name, value]) => `ETCD_${name}=${value}\n`);
    const text = withElectionTimeout(lines.join(''));
    const tuned = withLargeClusterSettings(text, this.#state, setup.isLarge === true);
    await writeFileAtomically(this.#environment, tuned, 0o600);
  }

  async start(): Promise<void> {
    await systemctl('start', '--no-block', etcdService);
  }

  /** Stops etcd and moves its files to `etcd.old`, as `renameToOld` does. */
  async setAside(): Promise<void> {
    if (existsSync(this.#environment)) await systemctl('stop', etcdService);
    await renameToOld(this.#directory);
  }
}

/**
 * Renames a file or directory to `PATH.old`, if it exists. An older `PATH.old` becomes
 * `PATH.old.N`, with the first free number, so nothing is deleted. The call is idempotent.
 */
export async function renameToOld(path: string): Promise<void> {
  if (!existsSync(path)) return;
  const aside = `${path}.old`;
  if (existsSync(aside)) {
    let number = 1;
    while (existsSync(`${aside}.${number}`)) number += 1;
    await rename(aside, `${aside}.${number}`);
  }
  await rename(path, aside);
}

function quotaIn(environment: string): number {
  const settings = [...environment.matchAll(/^ETCD_QUOTA_BACKEND_BYTES=["']?(\d{1,15})/gm)];
  return Number(settings.at(-1)?.[1] ?? 0) || defaultQuotaBytes;
}

type Variables = Readonly<Record<string, string | number | boolean>>;

function etcdVariables(state: string, setup: EtcdMemberConfig, version: string | null): Variables {
  const { name, address, peers, token, quotaBytes = defaultQuotaBytes } = setup;
  const others = peers.map((url, index) => `peer-${index}=${url}`);
  return {
    NAME: name,
    DATA_DIR: join(state, 'etcd/data'),
    LISTEN_CLIENT_URLS: serviceUrl(address, 'etcd'),
    ADVERTISE_CLIENT_URLS: serviceUrl(address, 'etcd'),
    LISTEN_PEER_URLS: serviceUrl(address, 'peers'),
    INITIAL_ADVERTISE_PEER_URLS: serviceUrl(address, 'peers'),
    INITIAL_CLUSTER: [`${name}=${serviceUrl(address, 'peers')}`, ...others].join(','),
    INITIAL_CLUSTER_STATE: setup.isNew === true ? 'new' : 'existing',
    INITIAL_CLUSTER_TOKEN: token,
    ...etcdSecuritySettings(state, version),
    ...etcdDefaultSettings,
    ...(quotaBytes === defaultQuotaBytes ? {} : { QUOTA_BACKEND_BYTES: quotaBytes }),
  };
}

/** etcd 3.6 has renamed this setting, and 3.7 knows only the new name. */
export const skipSanCheckVariables = {
  old: 'EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION',
  new: 'PEER_SKIP_CLIENT_SAN_VERIFICATION',
};

/** Returns the variables that say who may connect. musterd keeps them up to date in `etcd.env`. */
export function etcdSecuritySettings(state: string, version: string | null): Variables {
  const { ca, cert, key } = tlsPaths(state, 'etcd');
  return {
    CLIENT_CERT_AUTH: true,
    TRUSTED_CA_FILE: ca,
    CERT_FILE: cert,
    KEY_FILE: key,
    PEER_CLIENT_CERT_AUTH: true,
    PEER_TRUSTED_CA_FILE: ca,
    PEER_CERT_FILE: cert,
    PEER_KEY_FILE: key,
    // Admit only servers as peers. Workers have the same CA, but their certificates lack this name.
    PEER_CERT_ALLOWED_HOSTNAME: 'server.muster.internal',
    // A server with several addresses may connect from one that is not in its certificate.
    [skipSanCheckVariables[version !== null && minorVersionOf(version) >= 6 ? 'new' : 'old']]: true,
    // The gRPC gateway would forward anyone's requests with this server's privileged certificate.
    ENABLE_GRPC_GATEWAY: false,
  };
}

/** The defaults that muster adds to `etcd.env`. The operator may override them there. */
export const etcdDefaultSettings: Variables = {
  // etcd keeps this many writes in memory; its default is ten times as many.
  SNAPSHOT_COUNT: 10_000,
  LOG_LEVEL: 'warn',
};
