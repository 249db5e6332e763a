import type { EtcdOptions } from '@muster/registry';
import { etcdTlsOf } from '../config/member-config.ts';
import { etcdAccess } from '../config/membership.ts';
import type { EtcdLocation } from '../config/membership.ts';
import { readEtcdTls } from '../config/tls-files.ts';

/** Reads what a member needs to connect to etcd. */
export async function readEtcdOptions(cluster: EtcdLocation, state: string): Promise<EtcdOptions> {
  const access = etcdAccess(cluster, state);
  const paths = etcdTlsOf(access);
  const { endpoints } = access;
  return paths === null ? { endpoints } : { endpoints, tls: await readEtcdTls(paths) };
}
