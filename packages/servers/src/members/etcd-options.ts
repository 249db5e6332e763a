import { etcdClientConfigOf, etcdTlsPathsOf, readEtcdTls } from '@muster/host';
import type { EtcdLocation } from '@muster/host';
import type { EtcdOptions } from '@muster/registry';

/** Returns the endpoints and TLS material with which this machine connects to etcd. */
export async function readEtcdOptions(cluster: EtcdLocation, state: string): Promise<EtcdOptions> {
  const access = etcdClientConfigOf(cluster, state);
  const paths = etcdTlsPathsOf(access);
  const { endpoints } = access;
  return paths === null ? { endpoints } : { endpoints, tls: await readEtcdTls(paths) };
}
