import { once } from 'node:events';
import { cp, readFile, symlink } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { quote } from '@muster/lab/cluster';
import type { Cluster } from '@muster/lab/cluster';
import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import type { Outside } from '@muster/lab/fixtures/outside';
import { balancerConfig } from '@muster/lab/fixtures/site-programs';
import { untilText } from '@muster/lab/lab';
import type { MachineIdentity } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { Customers, host } from './customers.ts';
import type { Span } from './tally.ts';

export const say = (text: string): void => void process.stdout.write(`${text}\n`);

const commandLimitMs = 15 * 60_000;

/** The stage has the cluster, the load balancer, and a shell in a copy of the examples. */
export class Stage {
  readonly machines: readonly MachineIdentity[];
  readonly #cluster: Cluster;
  readonly #outside: Outside;
  /** musterctl talks to the machine of the database, whose power is never cut. */
  #database: MachineIdentity;

  constructor(cluster: Cluster, outside: Outside) {
    this.machines = [...cluster.numbers.values()].map((machine) => cluster.at(machine));
    this.#cluster = cluster;
    this.#outside = outside;
    this.#database = cluster.at(1);
  }

  /** Deploys the shop, and lets customers in when each machine serves it. */
  async open(): Promise<Customers> {
    const [cluster, outside] = [this.#cluster, this.#outside];
    await cp(`${repository}/units`, `${outside.directory}/units`, { recursive: true });
    await symlink(`${repository}/scripts`, `${outside.directory}/scripts`);
    await this.type('openssl rand -hex 24 >password');
    await this.type('musterctl credential set shop-db-password password');
    await this.type('musterctl apply --yes units/proxy units/shop');
    const all = this.machines.map(({ machine }) => machine);
    this.#database = cluster.at(await cluster.waitForActive('shop-db.service', all, 60_000, 1));

    const { lab } = cluster;
    const ca = await untilText(() => lab.sh(1, 'musterctl routes --ca'), /END CERTIFICATE/);
    const curl = ['curl', '-fsSm5', '--noproxy', '*', '--cacert', outside.write('ca.pem', ca)];
    const untilOpen = (address: string): Promise<string> =>
      untilText(
        () => lab.net(...curl, '--connect-to', `::${address}:`, `https://${host}/`),
        /<h1>/,
      );
    const addresses = this.machines.map(({ address }) => address);
    await Promise.all(addresses.map(untilOpen));
    outside.start(['haproxy', '-f', outside.write('balancer.cfg', balancerConfig(addresses, 0))]);
    await untilOpen('127.0.0.1');
    await this.type('musterctl list-units');
    return new Customers(outside, ca);
  }

  /** Shows a shell command and runs it. @throws if it ends with another status */
  async type(command: string, wanted = 0): Promise<void> {
    say(`$ ${command}`);
    const script = `exec 2>&1 </dev/null
      cd ${quote(this.#outside.directory)} || exit 125
      unset MUSTER_TUNNEL
      musterctl() { exec scripts/musterctl "$@"; }
      ${command}`;
    const { child } = this.#outside.start(['sh', '-c', script], {
      LAB_NAME: this.#cluster.lab.name,
      MUSTER_ENDPOINT: `unix:${this.#database.socket}`,
      // The user's own settings must not lead these commands to a real cluster.
      XDG_CONFIG_HOME: this.#outside.directory,
    });
    child.stdout.pipe(process.stdout);
    const limit = setTimeout(() => child.kill('SIGKILL'), commandLimitMs);
    const [status, signal] = await once(child, 'close').finally(() => clearTimeout(limit));
    if (status !== wanted)
      throw new Error(`\`${command}\` has ended with ${status ?? signal} instead of ${wanted}`);
  }

  /** Returns the machine with the most web servers, apart from that of the database. */
  async busiest(): Promise<MachineIdentity> {
    const states = await this.#cluster.states(this.#database.machine);
    const count = ({ id }: MachineIdentity): number =>
      states.filter(({ unit, machine }) => machine === id && unit.startsWith('shop-web@')).length;
    const [most] = this.machines
      .filter((machine) => machine !== this.#database && count(machine) > 0)
      .sort((a, b) => count(b) - count(a));
    if (most === undefined) throw new Error('all web servers are on the machine of the database');
    return most;
  }

  /** Types a command. @returns when the database's machine was rebooted and checked by it */
  async typeReboot(command: string): Promise<Span> {
    const { id, machine } = this.#database;
    const witness = await this.#cluster.api(machine === 1 ? 2 : 1);
    const ended = this.type(command).then(() => true);
    const times: number[] = [];
    const look = async (): Promise<boolean> => {
      const asked = await pause(250).then(monotonicMs);
      // The witness reboots too. A missing answer can only shorten the time that is excused.
      const updates = await witness.updates().catch(() => null);
      const state = updates?.machines.find((each) => each.machine === id)?.state;
      if (state === 'rebooting' || state === 'checking') times.push(asked, monotonicMs());
      return false;
    };
    while (!(await Promise.race([ended, look()])));
    return { from: Math.min(...times), to: Math.max(...times) };
  }

  /** Returns the ids of the orders that PostgreSQL has. */
  async storedOrders(): Promise<Set<string>> {
    const password = await readFile(`${this.#outside.directory}/password`, 'utf8');
    const url = `postgresql://shop:${password.trim()}@${this.#database.address}:8032/shop`;
    const ids = await this.#cluster.lab.net('psql', '-XAt', '-c', 'SELECT id FROM orders', url);
    return new Set(ids.split('\n'));
  }
}
