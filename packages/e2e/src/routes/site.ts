import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { Shop } from '../deploy/shop.ts';
import type { Observation } from '../deploy/shop.ts';
import type { Cluster } from '../lab/cluster.ts';
import { untilText } from '../lab/lab.ts';
import type { Ran } from '../lab/lab.ts';
import type { Outside, Program } from './outside.ts';
import { balancerConfig, chatHost, chatter, shopHost, visitors } from './programs.ts';
import { Visitors } from './visitors.ts';

const proxyUnit = resolve(__dirname, '../../../../units/proxy/proxy.service');

interface SiteOptions {
  /** The machines that run the proxy, and those that may run the shop. */
  readonly entries: readonly number[];
  readonly hosts: readonly number[];
  /** More lines of `[X-Fleet]`, for the proxy and for the shop. */
  readonly proxyLines?: string;
  readonly shopLines?: string;
}

/** A shop with a route, the shipped unit of the proxy, a load balancer in front of it, and visitors. */
export class Site {
  readonly shop: Shop;
  readonly visitors: Visitors;
  readonly #outside: Outside;
  readonly #options: SiteOptions;
  #ca = '';
  #chat: Program | null = null;

  constructor(cluster: Cluster, outside: Outside, options: SiteOptions) {
    const lines = `Ports=auto\nRoute=${shopHost}\nCheck=/up\nMachineMetadata=shop=yes`;
    this.#outside = outside;
    this.#options = options;
    this.visitors = new Visitors(cluster.lab, () => this.#startVisitors());
    this.shop = new Shop(cluster, this.visitors, `${lines}\n${options.shopLines ?? ''}`);
  }

  /** Returns when one instance serves the visitors with HTTPS. */
  async open(): Promise<void> {
    const { shop } = this;
    const { entries, hosts, proxyLines = '' } = this.#options;
    for (const [id, machine] of shop.cluster.numbers) {
      const isIn = (list: readonly number[]): string => (list.includes(machine) ? 'yes' : 'no');
      await shop.must(['metadata', 'set', id, `entry=${isIn(entries)}`, `shop=${isIn(hosts)}`]);
    }
    const text = `${await readFile(proxyUnit, 'utf8')}\nMachineMetadata=entry=yes\n${proxyLines}\n`;
    await shop.must(['start', this.#outside.write('proxy.service', text)]);
    const balancer = balancerConfig(entries.map((machine) => shop.cluster.at(machine).address));
    this.#outside.start(['haproxy', '-f', this.#outside.write('balancer.cfg', balancer)]);
    await shop.open();
  }

  /** Starts one more unit with a route, and waits until all proxies serve it with HTTPS. */
  async addHost(host: string, machine: number): Promise<Ran> {
    const { cluster } = this.shop;
    const text = `[Service]
ExecStart=node /opt/server.cjs
Environment=VERSION=${host} START_MS=0
SetCredential=key:none
[X-Fleet]
MachineID=${cluster.at(machine).id}
Ports=auto
Route=${host}
`;
    const file = this.#outside.write(`${host.split('.')[0]}.service`, text);
    const ran = await cluster.lab.musterctl(['start', file]);
    if (ran.status === 0) await this.untilLoaded(host);
    return ran;
  }

  /** Opens a WebSocket through the proxy of machine 1 to a unit of its own on this machine. */
  async openChat(machine: number): Promise<void> {
    const { status, stdout, stderr } = await this.addHost(chatHost, machine);
    if (status !== 0)
      throw new Error(`the unit for the WebSocket has not started: ${stdout}${stderr}`);
    const { address } = this.shop.cluster.at(1);
    this.#chat = this.#outside.start([process.execPath, '-e', chatter, '--', this.#ca, address]);
    if (!(await this.isChatOpen())) throw new Error('the WebSocket was not opened');
    await this.shop.untilServed();
  }

  async isChatOpen(): Promise<boolean> {
    if (this.#chat === null) return false;
    const { child, lines } = this.#chat;
    const ping = `ping ${lines.length}`;
    child.stdin.write(`${ping}\n`);
    const last = async (): Promise<string> =>
      child.exitCode === null ? `${lines.at(-1)}` : 'closed';
    return (await untilText(last, new RegExp(`^(${ping}|closed)$`))) === ping;
  }

  /** Like `Shop.observe`, for a command by which proxies reload or stop. */
  async observeProxies(command: () => Promise<Ran>): Promise<Observation> {
    this.visitors.mayBeRefused = true;
    try {
      return await this.shop.observe(command);
    } finally {
      this.visitors.mayBeRefused = false;
    }
  }

  /** Reboots machines one after the other. musterctl talks to machine 1, which must not be one of them. */
  reboot(machines: readonly number[]): Promise<Observation> {
    const { cluster } = this.shop;
    const ids = machines.map((machine) => cluster.at(machine).id);
    return this.observeProxies(() => cluster.lab.musterctl(['reboot', '--timeout', '400', ...ids]));
  }

  /** Asks the proxy of one machine with curl, which checks the certificate. */
  curl(machine: number, url: string, options: readonly string[] = []): Promise<string> {
    const { cluster } = this.shop;
    const target = ['--noproxy', '*', '--connect-to', `::${cluster.at(machine).address}:`];
    const trust = ['--cacert', this.#outside.write('ca.pem', this.#ca)];
    return cluster.lab.net('curl', '-sS', '-m', '20', ...target, ...trust, ...options, url);
  }

  /** Waits until `musterctl routes` says that the host is up, and that all proxies have its certificate. */
  untilLoaded(host: string): Promise<string> {
    const all = this.#options.entries.length;
    const row = new RegExp(`^${host} .* [1-9]/\\d +${all}/${all} .* left`, 'm');
    return untilText(() => this.shop.must(['routes']), row);
  }

  async #startVisitors(): Promise<Program> {
    await this.untilLoaded(shopHost);
    this.#ca = await this.shop.must(['routes', '--ca']);
    return this.#outside.start([process.execPath, '-e', visitors, '--', this.#ca]);
  }
}
