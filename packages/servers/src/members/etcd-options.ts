import { etcdTlsPathsOf } from '@muster/host/config/member-config';
import { etcdClientConfigOf } from '@muster/host/config/membership';
import type { EtcdLocation } from '@muster/host/config/membership';
import { readEtcdTls } from '@muster/host/config/tls-files';
import type { EtcdOptions } from '@muster/registry/etcd/etcd-store';

/** Returns the endpoints and TLS material with which this machine connects to etcd. */
export async function readEtcdOptions(cluster: EtcdLocation, state: string): Promise<EtcdOptions> {
  const access = etcdClientConfigOf(cluster, state);
  const paths = etcdTlsPathsOf(access);
  const { endpoints } = access;
  return paths === null ? { endpoints } : { endpoints, tls: await readEtcdTls(paths) };
}
