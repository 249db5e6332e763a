import type { Amount, Metadata } from '@muster/core';
import type { ListenAddress } from './config-values.ts';
import type { Membership } from './membership.ts';

/** Paths of PEM files. */
export interface EtcdTls {
  readonly ca: string;
  /** The certificate that this machine shows to etcd. null: it shows none. */
  readonly client: { readonly cert: string; readonly key: string } | null;
}

/** Paths of PEM files. Clients and servers show each other a certificate that `ca` has signed. */
export interface ApiTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** The whole configuration after all checks. `config-keys.ts` describes the keys. */
export interface Config {
  /** Set by `--dev`: musterd starts its own etcd, and `etcd.endpoints` is empty. */
  readonly dev: boolean;
  /** Absent: the machine was set up by hand. */
  readonly membership?: Membership;
  readonly etcd: {
    /** Either all of them begin with `https:`, or none does. */
    readonly endpoints: readonly string[];
    readonly prefix: string;
    /** The leader compacts older revisions. null: others compact etcd. */
    readonly compactMs: number | null;
    readonly tls: EtcdTls | null;
  };
  readonly machine: {
    /** null: musterd takes the address of the default route. */
    readonly address: string | null;
    /** The file that gets the names of units. null: none does. */
    readonly hosts: string | null;
    readonly metadata: Metadata;
    /** Resources that units cannot have. */
    readonly reserve: {
      /** Thousandths of a CPU. */
      readonly milliCpus: number;
      /** null: a tenth of the memory, at most 1 GiB. */
      readonly memory: Amount | null;
      readonly disk: Amount;
    };
    /** Limit for the sum of all `TasksMax=`. null: there is none. */
    readonly tasks: number | null;
    readonly ttlSeconds: number;
  };
  readonly agent: {
    readonly enabled: boolean;
    readonly pollMs: number;
    readonly awaySeconds: number;
    /** How long units wait for etcd after a boot. null: until it answers. */
    readonly offlineMs: number | null;
    readonly manager: 'system' | 'user';
  };
  /** Whether a server saves a backup each hour. */
  readonly backups: { readonly enabled: boolean };
  readonly scheduler: { readonly enabled: boolean };
  readonly api: {
    readonly listen: readonly ListenAddress[];
    readonly insecure: boolean;
    readonly tls: ApiTls | null;
    /** Items on a page of fleet's API. */
    readonly tokenLimit: number;
  };
  /** Commands for /bin/sh that tell whether a reboot is needed, and that reboot. */
  readonly updates: { readonly needed: string | null; readonly reboot: string | null };
  readonly log: { readonly level: 'debug' | 'info' | 'warn' | 'error' };
  /** Directory for files that survive a reboot. */
  readonly state: string;
  /** Directory for files that a reboot removes. */
  readonly runtime: string;
}
