import type { Cluster } from '@muster/lab/cluster';

interface EtcdCounters {
  readonly revision: number;
  readonly leaseRenewals: number;
}

/** Prints the URL in its first argument. The second is the directory of a server's certificates. */
const download = `
  const [url, tls] = process.argv.slice(1);
  const read = (name) => fs.readFileSync(tls + '/' + name + '.pem');
  const print = (answer) => answer.pipe(process.stdout);
  if (url.startsWith('http:')) http.get(url, print);
  else https.get(url, { ca: read('etcd-ca'), cert: read('etcd-cert'), key: read('key') }, print);`;

/** Reads the metrics of all members of etcd, from inside the lab's network. */
export async function etcdCounters({ lab }: Cluster): Promise<EtcdCounters> {
  const { endpoints } = await lab.status();
  const pages = await Promise.all(
    endpoints.map((endpoint, i) => {
      const tls = `/var/tmp/muster-lab/${lab.name}/m${i + 1}/tls`;
      return lab.net(process.execPath, '-e', download, `${endpoint}/metrics`, tls);
    }),
  );
  const read = (name: string): number[] =>
    pages.map((page) => {
      const value = new RegExp(`^${name} (.*)$`, 'm').exec(page)?.[1];
      if (value === undefined) throw new Error(`etcd has no metric ${name}: ${page.slice(0, 200)}`);
      return Number(value);
    });
  return {
    revision: Math.max(...read('etcd_debugging_mvcc_current_revision')),
    // A renewal is counted by the member that leads at that moment.
    leaseRenewals: read('etcd_debugging_lease_renewed_total').reduce((sum, n) => sum + n, 0),
  };
}
