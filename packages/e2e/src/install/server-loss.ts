import { sleeper } from '../lab/cluster.ts';
import type { Cluster } from '../lab/cluster.ts';
import { waitFor } from '../lab/lab.ts';
import type { Probed } from '../lab/lab.ts';

export type Fault = 'power cut' | 'cut cable' | 'hang' | 'poweroff';

/** Says what the lost machine leads. Only a server of the shape "installed" can lead etcd. */
export type Victim = 'nothing' | 'muster' | 'etcd' | 'muster and etcd';

export interface Loss {
  /** The ms from the fault until etcd had removed the machine's records. */
  readonly leaseMs: number;
  /** The ms from the fault until all its units were active on other machines. */
  readonly movedMs: number;
  /** How many elections etcd has held until then. More than one means a split vote. */
  readonly elections: number;
  /** One sentence for each harm to another machine, until the lost one was back. */
  readonly harms: readonly string[];
}

export interface LossOptions {
  readonly fault: Fault;
  readonly victim: Victim;
  /** The number of services on the lost machine. */
  readonly units: number;
  /** Runs right before the fault. */
  readonly before?: () => Promise<unknown>;
  /** Runs after the units have moved, while the machine is still lost. */
  readonly meanwhile?: (survivors: readonly number[]) => Promise<unknown>;
}

const takesKey = 'takes-lost';
const limitMs = 90_000;

/** Takes machines away from a cluster, and observes what becomes of the others. */
export class ServerLoss {
  readonly #cluster: Cluster;
  /** Machines 1 to this number have a member of etcd. */
  readonly #servers: number;
  readonly #ids: ReadonlyMap<number, string>;

  private constructor(cluster: Cluster, servers: number) {
    this.#cluster = cluster;
    this.#servers = servers;
    this.#ids = new Map([...cluster.numbers].map(([id, machine]) => [machine, id]));
  }

  /** Gives each machine two bystanders: an ordinary service and one with `OnPartition=stop`. */
  static async prepare(cluster: Cluster): Promise<ServerLoss> {
    const loss = new ServerLoss(cluster, (await cluster.lab.status()).servers);
    await cluster.launch(
      [...loss.#ids].flatMap(([machine, id]) => [
        sleeper(`stays-${machine}.service`, `MachineID=${id}`),
        sleeper(`alone-${machine}.service`, `MachineID=${id}\nOnPartition=stop`),
      ]),
    );
    return loss;
  }

  /** Destroys the bystanders. */
  async end(): Promise<void> {
    await this.#cluster.destroy([...this.#ids.keys()].flatMap(bystandersOf));
  }

  /** Loses one machine and brings it back. Afterwards the cluster is as it was before. */
  async round({ fault, victim: role, units, before, meanwhile }: LossOptions): Promise<Loss> {
    const cluster = this.#cluster;
    const victim = await this.#choose(role);
    const survivors = [...this.#ids.keys()].filter((machine) => machine !== victim);
    const [via = 1] = survivors;
    const names = Array.from({ length: units }, (_, i) => `lost-${i}.service`);
    await this.#letTake([victim], 'yes');
    await cluster.launch(names.map((name) => sleeper(name, `MachineMetadata=${takesKey}=yes`)));
    await this.#letTake(survivors, 'yes');
    const observe = (): Promise<string[][]> => Promise.all(survivors.map((m) => this.#facts(m)));
    const known = new Set((await observe()).flat());
    const term = await this.#raftTerm(via);
    await before?.();
    const began = performance.now();
    await this.#inject(fault, victim);
    const { leaseAt, movedAt } = await this.#untilMoved(names, victim, via);
    const elections = (await this.#raftTerm(via)) - term;
    await meanwhile?.(survivors);
    await this.#repair(fault, victim, via);
    await cluster.destroy(names, via);
    await this.#letTake([...this.#ids.keys()], null);
    const harms = (await observe()).flat().filter((fact) => !known.has(fact));
    return { leaseMs: leaseAt - began, movedMs: movedAt - began, elections, harms };
  }

  /** Returns a machine that leads what is asked for. etcd's leader is changed to that end. */
  async #choose(role: Victim): Promise<number> {
    const leads = await this.#cluster.settled();
    const other = (leads % (this.#servers === 0 ? this.#ids.size : this.#servers)) + 1;
    const victim = role.includes('muster') ? leads : other;
    const spared = victim === leads ? other : leads;
    if (this.#servers > 0) await this.#makeEtcdLeader(role.includes('etcd') ? victim : spared);
    return victim;
  }

  async #member(member: number): Promise<{ id: string; isLeader: boolean; raftTerm: number }> {
    const status = await this.#cluster.lab.etcdctl(member, 'endpoint', 'status');
    const [, id = '', , , isLeader, , term] = status.split(', ');
    return { id, isLeader: isLeader === 'true', raftTerm: Number(term) };
  }

  async #raftTerm(server: number): Promise<number> {
    return (await this.#member(this.#servers === 0 ? 1 : server)).raftTerm;
  }

  async #makeEtcdLeader(member: number): Promise<void> {
    const { lab } = this.#cluster;
    const members = await Promise.all(
      Array.from({ length: this.#servers }, (_, i) => this.#member(i + 1)),
    );
    const from = members.findIndex(({ isLeader }) => isLeader) + 1;
    if (from !== member) await lab.etcdctl(from, 'move-leader', members[member - 1]?.id ?? '');
  }

  async #letTake(machines: readonly number[], value: string | null): Promise<void> {
    const api = await this.#cluster.api();
    for (const machine of machines)
      await api.patchMetadata(this.#ids.get(machine) ?? '', { [takesKey]: value });
  }

  /** Returns sentences about a machine. They stay the same as long as it is not harmed. */
  async #facts(machine: number): Promise<string[]> {
    const { lab } = this.#cluster;
    const id = this.#ids.get(machine);
    // A record that has ended with its lease and was written again has another create revision.
    const created = async (key: string): Promise<string> => {
      const fields = await lab.etcdctl(1, 'get', `/muster/${key}`, '--write-out=fields');
      return `${key} was created at ${/"CreateRevision" : (\d+)/.exec(fields)?.[1] ?? 'no time'}`;
    };
    const [presence, state, processes, log] = await Promise.all([
      created(`machine/${id}`),
      created(`state/${id}/stays-${machine}.service`),
      lab.sh(machine, `systemctl show -p Id,MainPID musterd ${bystandersOf(machine).join(' ')}`),
      lab.sh(machine, 'journalctl -qu musterd -o cat --no-pager'),
    ]);
    const complaints = log
      .split('\n')
      .filter((line) => /etcd does not answer|lease is lost|no longer registered/.test(line));
    const units = processes.split('\n\n').map((unit) => unit.replace('\n', ' '));
    return [presence, state, ...units, ...complaints].map((fact) => `machine ${machine}: ${fact}`);
  }

  async #inject(fault: Fault, machine: number): Promise<unknown> {
    const { lab } = this.#cluster;
    switch (fault) {
      case 'power cut':
        return lab.kill(machine);
      case 'cut cable':
        return lab.cut(machine);
      case 'hang':
        return lab.hang(machine);
      case 'poweroff':
        return lab.sh(machine, 'systemctl poweroff');
    }
  }

  async #untilMoved(
    names: readonly string[],
    victim: number,
    via: number,
  ): Promise<{ readonly leaseAt: number; readonly movedAt: number }> {
    const id = this.#ids.get(victim);
    let leaseAt: number | null = null;
    const probe = async (): Promise<Probed<{ leaseAt: number; movedAt: number }>> => {
      const states = await this.#cluster.states(via);
      const now = performance.now();
      if (!states.some(({ machine }) => machine === id)) leaseAt ??= now;
      const up = states.filter(
        (s) => s.machine !== id && s.activeState === 'active' && s.isCurrent,
      );
      const missing = names.filter((name) => !up.some(({ unit }) => unit === name));
      return missing.length === 0
        ? { done: true, value: { leaseAt: leaseAt ?? now, movedAt: now } }
        : { done: false, saw: `${missing.length} are missing, such as ${missing[0]}` };
    };
    return waitFor(`the units of machine ${victim} to be active elsewhere`, probe, limitMs);
  }

  async #repair(fault: Fault, victim: number, via: number): Promise<void> {
    const cluster = this.#cluster;
    const { lab } = cluster;
    if (fault === 'cut cable') await lab.mend(victim);
    else if (fault === 'hang') await lab.resume(victim);
    else await lab.untilOff(victim).then(() => lab.boot(victim));
    await cluster.settled();
    for (const unit of bystandersOf(victim))
      await cluster.waitForActive(unit, [victim], limitMs, via);
    if (victim > this.#servers) return;
    const isHealthy = async (): Promise<Probed<string>> => {
      return { done: true, value: await lab.etcdctl(victim, 'endpoint', 'health') };
    };
    await waitFor(`the etcd of machine ${victim}`, isHealthy, limitMs);
  }
}

function bystandersOf(machine: number): string[] {
  return [`stays-${machine}.service`, `alone-${machine}.service`];
}
