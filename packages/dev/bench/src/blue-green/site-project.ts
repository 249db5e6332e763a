import { mkdirSync } from 'node:fs';
import type { Cluster } from '@muster/lab/cluster';
import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import type { Outside } from '@muster/lab/fixtures/outside';
import { balancerConfig } from '@muster/lab/fixtures/site-programs';
import { repository } from '@muster/lab/packages';
import { siteHost } from './visit.ts';
import { buildSite } from './vite-site.ts';

export const blueGreenLines = 'Strategy=blue-green\nAssets=/opt/site/assets';

/** The project of a site that Vite builds, with a proxy on each machine and a load balancer. */
export class SiteProject {
  readonly #cluster: Cluster;
  readonly #outside: Outside;

  constructor(cluster: Cluster, outside: Outside) {
    this.#cluster = cluster;
    this.#outside = outside;
  }

  async startProxies(): Promise<void> {
    mkdirSync(`${this.#outside.directory}/units`);
    await this.run(['apply', '--yes', '--project', 'proxy', `${repository}/units/proxy`]);
    const addresses = [...this.#cluster.numbers.values()].map((n) => this.#cluster.at(n).address);
    const config = this.#outside.write('balancer.cfg', balancerConfig(addresses, 0));
    this.#outside.start(['haproxy', '-f', config]);
  }

  /** Writes the project's directory. The version `bad` fails its check. */
  build(version: string, instances: number, lines = blueGreenLines): void {
    buildSite(`${this.#outside.directory}/dist`, version, version !== 'bad');
    this.#outside.write('units/muster.yaml', `project: site\nunits:\n  site@: ${instances}\n`);
    this.#outside.write(
      'units/site@.service',
      `[Service]
ExecStart=node /opt/site/server.cjs
Restart=always
[X-Fleet]
Files=../dist:/opt/site
Ports=auto
Route=http://${siteHost}
RouteReuse=yes
Check=/up
CheckStartSec=10s
${lines}
`,
    );
  }

  apply(status = 0, ...flags: string[]): Promise<number> {
    const directory = `${this.#outside.directory}/units`;
    return this.run(['apply', '--yes', '--prune', '--most', '10', ...flags, directory], status);
  }

  undo(): Promise<number> {
    return this.run(['rollout', 'undo', '--yes', 'site']);
  }

  /** Runs musterctl, and returns its duration in ms. @throws if it ends with another status */
  async run(args: readonly string[], wanted = 0): Promise<number> {
    const began = monotonicMs();
    const { status, stdout, stderr } = await this.#cluster.lab.musterctl([
      '--timeout',
      '180',
      ...args,
    ]);
    if (status === wanted) return monotonicMs() - began;
    throw new Error(`musterctl ${args.join(' ')} ended with ${status}:\n${stdout}${stderr}`);
  }
}
