import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { monotonicMs } from '../discovery/name-clients.ts';
import { Cluster } from '../lab/cluster.ts';
import { waitFor } from '../lab/lab.ts';
import type { Lab, Probed, Ran } from '../lab/lab.ts';
import { writing } from '../os-updates/fake-os.ts';
import { client, server } from './programs.ts';
import type { Fault, Request } from './programs.ts';

/** One event, as the clients have seen it. */
export interface Observation {
  readonly requests: number;
  /** The error of each failed request. */
  readonly errors: readonly string[];
  /** How long the command took. */
  readonly ms: number;
  readonly ran: Ran;
}

export const machines = [1, 2, 3] as const;

const clientUnit = `[Service]
ExecStart=node /opt/client.cjs
[Install]
WantedBy=multi-user.target`;

/**
 * A project with instances of `web@.service` on three machines, each of which has a client of
 * `web.muster`. An event is over when every client knows and has reached exactly the instances
 * that should run.
 */
export class Shop {
  readonly cluster: Cluster;
  /** Lines of `[X-Fleet]` for the next deploy, besides the port. */
  options: string;
  #instances = 1;
  #file = '';
  /** The last version that was tried, and the last good one. */
  #version = 0;
  #goodVersion = 0;
  #key = 0;

  private constructor(cluster: Cluster, options: string) {
    this.cluster = cluster;
    this.options = options;
  }

  /** Returns when one instance serves the clients. */
  static async up(lab: Lab, options: string): Promise<Shop> {
    const shop = new Shop(await Cluster.up(machines.length, {}, lab), options);
    const files = writing({
      '/opt/server.cjs': server,
      '/opt/client.cjs': client,
      '/etc/systemd/system/client.service': clientUnit,
    });
    const install = `${files}\nsystemctl enable --now client`;
    await Promise.all(machines.map((machine) => lab.sh(machine, install)));
    await shop.#must(['updates', 'set', 'settle=1s']);
    await shop.#must(await shop.#nextKey());
    const { ran } = await shop.deploy();
    if (ran.status !== 0) throw new Error(`the first apply failed: ${ran.stdout}${ran.stderr}`);
    return shop;
  }

  /** Applies a new version. After one with a fault, the last good one has to serve. */
  async deploy(fault?: Fault): Promise<Observation> {
    this.#version += 1;
    if (fault === undefined) this.#goodVersion = this.#version;
    this.#file = `[Service]
ExecStart=node /opt/server.cjs
Environment=VERSION=${this.#version} "FAULT=${fault ?? ''}"
LoadCredential=key
Restart=always
[X-Fleet]
Ports=8080
${this.options}
`;
    return this.scale(this.#instances);
  }

  async scale(instances: number): Promise<Observation> {
    this.#instances = instances;
    const project = `project: shop\nunits:\n  web@: ${instances}\n`;
    await mkdir(this.#path(1, 'units'), { recursive: true });
    await writeFile(this.#path(1, 'units/web@.service'), this.#file);
    await writeFile(this.#path(1, 'units/muster.yaml'), project);
    const apply = ['apply', '--yes', '--prune', '--timeout', '180', this.#path(1, 'units')];
    return this.observe(() => this.cluster.lab.musterctl(apply));
  }

  async changeCredential(): Promise<Observation> {
    const args = await this.#nextKey();
    return this.observe(() => this.cluster.lab.musterctl(args));
  }

  /** Drains the machine of the first instance, and uncordons it afterwards. */
  async drain(): Promise<Observation> {
    const { id } = this.cluster.at(await this.machineOfFirst());
    const seen = await this.observe(() =>
      this.cluster.lab.musterctl(['drain', '--timeout', '120', id]),
    );
    await this.#must(['uncordon', id]);
    return seen;
  }

  /** Reboots the machine of the first instance. Its own client does not count. */
  async reboot(): Promise<Observation> {
    const machine = await this.machineOfFirst();
    const others = machines.filter((each) => each !== machine);
    const args = ['reboot', '--timeout', '120', this.cluster.at(machine).id];
    const seen = await this.observe(() => this.cluster.lab.musterctl(args, others[0]), others);
    await this.cluster.settled();
    await this.untilServed();
    return seen;
  }

  machineOfFirst(): Promise<number> {
    return this.cluster.waitForActive('web@1.service', machines, 60_000, 1);
  }

  /** Counts the requests of these clients from the start of a command until the event is over. */
  async observe(
    command: () => Promise<Ran>,
    clients: readonly number[] = machines,
  ): Promise<Observation> {
    const began = monotonicMs();
    const ran = await command();
    const ms = monotonicMs() - began;
    await this.untilServed().catch((cause: unknown) => {
      throw new Error(`${String(cause)}\nThe command said:\n${ran.stdout}${ran.stderr}`);
    });
    const all = (await Promise.all(clients.map((each) => this.#requests(each, began)))).flat();
    return { requests: all.length, errors: all.flatMap(({ error }) => error ?? []), ms, ran };
  }

  /** Waits until each client knows only so many copies, and each has given it the right answer. */
  untilServed(copies = this.#instances): Promise<void> {
    const since = monotonicMs();
    const right = `${this.#goodVersion} key-${this.#key} `;
    const probe = async (): Promise<Probed<void>> => {
      for (const machine of machines) {
        const last = (await this.#requests(machine, since)).slice(-copies);
        const answers = last.flatMap(({ known, answer }) =>
          known.length === copies && answer?.startsWith(right) === true ? answer : [],
        );
        if (new Set(answers).size < copies)
          return { done: false, saw: `on machine ${machine}: ${JSON.stringify(last)}` };
      }
      return { done: true, value: undefined };
    };
    return waitFor(`${copies} copies to answer "${right}…"`, probe, 90_000);
  }

  /** Returns the arguments of musterctl that set the next value of the credential. */
  async #nextKey(): Promise<string[]> {
    this.#key += 1;
    await writeFile(this.#path(1, 'key'), `key-${this.#key}`);
    return ['credential', 'set', 'key', this.#path(1, 'key')];
  }

  async #requests(machine: number, since: number): Promise<Request[]> {
    const lines = (await readFile(this.#path(machine, 'requests'), 'utf8')).split('\n');
    const requests: Request[] = [];
    // The file gets long, and only its end is of interest.
    for (const line of lines.slice(0, -1).reverse()) {
      const request: Request = JSON.parse(line);
      if (request.at <= since) break;
      requests.push(request);
    }
    return requests.reverse();
  }

  async #must(args: readonly string[]): Promise<void> {
    const { status, stdout, stderr } = await this.cluster.lab.musterctl(args);
    if (status !== 0) throw new Error(`musterctl ${args.join(' ')}: ${stdout}${stderr}`);
  }

  /** Returns where this system has a file of the directory that it shares with a machine. */
  #path(machine: number, name: string): string {
    return join(dirname(this.cluster.at(machine).socket), name);
  }
}
