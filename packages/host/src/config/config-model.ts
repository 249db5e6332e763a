import type { Metadata } from '@muster/core/model/machine';
import type { ResourceAmount } from '@muster/core/text/quantities';
import type { ListenAddress } from './config-values.ts';
import type { Membership, tlsPaths } from './membership.ts';

/** Paths of PEM files. */
export interface EtcdTls {
  readonly ca: string;
  /** The client certificate that this machine presents to etcd. Null if it has none. */
  readonly client: { readonly cert: string; readonly key: string } | null;
}

/** Paths of PEM files. With mutual TLS, both sides need a certificate signed by `ca`. */
export type ApiTlsPaths = Readonly<ReturnType<typeof tlsPaths>>;

/** The whole configuration after all checks. `config-keys.ts` describes the keys. */
export interface Config {
  /** Set by `--dev`: musterd starts its own etcd, and `etcd.endpoints` is empty. */
  readonly dev: boolean;
  /** Written by `musterctl init` or `join`. Absent if the machine was configured by hand. */
  readonly membership?: Membership;
  readonly etcd: {
    /** Either all URLs begin with `https:`, or none does. */
    readonly endpoints: readonly string[];
    readonly prefix: string;
    /** The leader compacts revisions older than this. Null if etcd is compacted externally. */
    readonly compactMs: number | null;
    readonly tls: EtcdTls | null;
  };
  readonly machine: {
    /** The published IP address. Null means the address of the default route's interface. */
    readonly address: string | null;
    /** The hosts file to which the names of units are written. Null if that is turned off. */
    readonly hosts: string | null;
    readonly metadata: Metadata;
    /** Resources reserved for the operating system, which the scheduler does not give to units. */
    readonly reserve: {
      /** Thousandths of a CPU. */
      readonly milliCpus: number;
      /** Null means a tenth of the memory, at most 1 GiB. */
      readonly memory: ResourceAmount | null;
      readonly disk: ResourceAmount;
    };
    /** The limit for the sum of all units' `TasksMax=`. Null if there is no limit. */
    readonly tasks: number | null;
    readonly ttlSeconds: number;
  };
  readonly agent: {
    readonly enabled: boolean;
    readonly pollMs: number;
    readonly awaySeconds: number;
    /** How long after a boot to wait for etcd before starting cached units. Null means forever. */
    readonly offlineMs: number | null;
    readonly manager: 'system' | 'user';
  };
  /** Whether a server saves backups by itself, and the keys of age for which it encrypts them. */
  readonly backups: { readonly enabled: boolean; readonly recipients: readonly string[] };
  readonly scheduler: { readonly enabled: boolean };
  readonly api: {
    readonly listen: readonly ListenAddress[];
    readonly insecure: boolean;
    readonly tls: ApiTlsPaths | null;
    /** The page size of lists in fleet's API. */
    readonly tokenLimit: number;
  };
  /** Shell commands: `needed` tells whether a reboot is needed, and `reboot` performs it. */
  readonly updates: { readonly needed: string | null; readonly reboot: string | null };
  readonly log: { readonly level: 'debug' | 'info' | 'warn' | 'error' };
  /** Directory for files that survive a reboot. */
  readonly state: string;
  /** Directory for files that a reboot removes. */
  readonly runtime: string;
}
