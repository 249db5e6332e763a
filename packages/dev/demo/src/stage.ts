import { once } from 'node:events';
import { cp, symlink } from 'node:fs/promises';
import { quote } from '@muster/lab/cluster';
import type { Cluster } from '@muster/lab/cluster';
import type { Outside } from '@muster/lab/fixtures/outside';
import { untilText, waitFor } from '@muster/lab/lab';
import type { MachineIdentity, Probed } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { Customers, host } from './customers.ts';

export const say = (text: string): void => void process.stdout.write(`${text}\n`);

export const applyShop = 'musterctl apply --yes units/shop units/shop/replicated';
const commandLimitMs = 20 * 60_000;

export interface Database {
  /** Patroni's name for it. */
  readonly name: string;
  readonly unit: string;
  /** Patroni says `Leader`, `Replica`, or a name for a synchronous replica. */
  readonly role: string;
  readonly on: MachineIdentity;
}

/** The stage has the cluster, and a shell in a copy of the examples. */
export class Stage {
  readonly cluster: Cluster;
  readonly machines: readonly MachineIdentity[];
  /** The floating address. */
  readonly address: string;
  readonly outside: Outside;
  /** musterctl talks to this machine. */
  #via: MachineIdentity;

  constructor(cluster: Cluster, outside: Outside) {
    this.cluster = cluster;
    this.machines = [...cluster.numbers.values()].map((machine) => cluster.at(machine));
    this.outside = outside;
    this.#via = cluster.at(1);
    this.address = this.#via.address.replace(/\d+$/, '250');
  }

  /** Deploys the shop, and lets customers in when the floating address serves it. */
  async open(): Promise<Customers> {
    const [{ lab }, outside] = [this.cluster, this.outside];
    await cp(`${repository}/units`, `${outside.directory}/units`, { recursive: true });
    await symlink(`${repository}/scripts`, `${outside.directory}/scripts`);
    await this.type(`sed -i 's/ADDRESS=$/&${this.address}/' units/floating-ip/floating-ip.service`);
    await this.type('musterctl apply --yes units/proxy units/floating-ip');
    await this.type('units/postgres/create-certificate');
    await this.type('musterctl apply --yes units/postgres');
    // On a kept cluster, a new login would restart the shop.
    const { projects } = await (await this.cluster.api()).projects();
    if (!projects.some(({ project }) => project === 'shop'))
      await this.type('units/postgres/set-login shop');
    await this.type(applyShop);

    const ca = await untilText(() => lab.sh(1, 'musterctl routes --ca'), /END CERTIFICATE/);
    const curl = ['curl', '-fsSm5', '--noproxy', '*', '--cacert', outside.write('ca.pem', ca)];
    for (const { address } of [...this.machines, this]) {
      const get = [...curl, '--connect-to', `::${address}:`, `https://${host}/`];
      await untilText(() => lab.net(...get), /<h1>/);
    }
    await this.type('musterctl list-units');
    return new Customers(outside, this.address, ca);
  }

  /** Shows a shell command and runs it. @throws if it ends with another status */
  async type(command: string, wanted: number | 'any' = 0): Promise<void> {
    say(`$ ${command}`);
    const script = `exec 2>&1 </dev/null
      cd ${quote(this.outside.directory)} || exit 125
      unset MUSTER_TUNNEL
      PATH=$PWD/scripts:$PATH
      ${command.replace(/^musterctl /, 'exec $&')}`;
    const { child } = this.outside.start(['sh', '-c', script], {
      LAB_NAME: this.cluster.lab.name,
      MUSTER_ENDPOINT: `unix:${this.#via.socket}`,
      // The user's own settings must not lead these commands to a real cluster.
      XDG_CONFIG_HOME: this.outside.directory,
    });
    child.stdout.pipe(process.stdout);
    const limit = setTimeout(() => child.kill('SIGKILL'), commandLimitMs);
    const [status, signal] = await once(child, 'close').finally(() => clearTimeout(limit));
    if (status !== wanted && !(wanted === 'any' && [0, 1, 3].includes(status)))
      throw new Error(`\`${command}\` has ended with ${status ?? signal} instead of ${wanted}`);
  }

  /** Lets musterctl talk to another machine than this one. */
  avoid({ machine }: MachineIdentity): void {
    this.#via = this.cluster.at(machine === 1 ? 2 : 1);
  }

  /** Returns the machine that has the floating address. @throws unless exactly one has it */
  async holder(): Promise<MachineIdentity> {
    const holders: MachineIdentity[] = [];
    for (const each of this.machines)
      if (await this.cluster.lab.sh(each.machine, `ip address show to ${this.address}`))
        holders.push(each);
    const [holder, second] = holders;
    if (holder === undefined || second !== undefined)
      throw new Error(`${holders.length} machines have the floating address`);
    return holder;
  }

  /** Waits until there is a primary and two replicas that stream, one of them synchronously. */
  databases(): Promise<Database[]> {
    const probe = async (): Promise<Probed<Database[]>> => {
      const states = await this.cluster.states(this.#via.machine);
      const up = states.filter((s) => s.unit.startsWith('pg-db@') && s.condition === 'up');
      if (up.length < 3) return { done: false, saw: `${up.length} are up` };
      const saw = await this.#inDatabase('/srv/pg/env patronictl list -f json');
      const members: { Member: string; Role: string; State: string }[] = JSON.parse(saw);
      const value = members.flatMap(({ Member: name, Role: role, State: state }) => {
        const unit = `pg-db@${name.replace(/^db/, '')}.service`;
        const on = this.machines.find(({ id }) => id === up.find((s) => s.unit === unit)?.machine);
        const isWell = state === (role === 'Leader' ? 'running' : 'streaming');
        return on !== undefined && isWell ? { name, unit, role, on } : [];
      });
      const done = value.length === 3 && value.some(({ role }) => role.endsWith('Standby'));
      return done ? { done, value } : { done, saw };
    };
    return waitFor('three healthy instances of PostgreSQL', probe, 300_000);
  }

  async storedOrders(): Promise<{ id: number; key: string }[]> {
    const query =
      "SELECT json_agg(json_build_object('id', id, 'key', idempotency_key)) FROM orders";
    return JSON.parse(await this.#inDatabase(`/srv/pg/primary psql -XAt shop -c ${quote(query)}`));
  }

  #inDatabase(command: string): Promise<string> {
    return this.cluster.lab.sh(this.#via.machine, `musterctl run pg-db@1 -- ${command}`);
  }
}
