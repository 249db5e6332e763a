import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { UnitWriteRequest, UnitStateBody, AwaitedUnitState } from '@muster/protocol/bodies';
import { Lab, waitFor } from './lab.ts';
import type { LabStatus, MachineIdentity, Probed, UpOptions } from './lab.ts';
import { probeSettled } from './settled.ts';
import type { Member } from './settled.ts';

/** A unit that systemd runs on a machine. */
export interface Running {
  readonly unit: string;
  readonly machine: number;
  readonly mainPid: number;
}

/** A lab with musterd on each machine, with helpers for tests. */
export class Cluster {
  readonly lab: Lab;
  readonly machines: number;
  /** machine-id → number of the machine in the lab */
  readonly numbers: ReadonlyMap<string, number>;

  readonly #identities: readonly MachineIdentity[];
  /** Machines after this number are workers; 0: there are none. */
  readonly #servers: number;

  private constructor(lab: Lab, { machines: identities, servers }: LabStatus) {
    this.lab = lab;
    this.machines = identities.length;
    this.numbers = new Map(identities.map(({ id, machine }) => [id, machine]));
    this.#identities = identities;
    this.#servers = servers;
  }

  /** Boots the lab and waits until the cluster is settled. */
  static async up(machines: number, options: UpOptions = {}, lab = new Lab()): Promise<Cluster> {
    await lab.up(machines, options);
    const cluster = new Cluster(lab, await lab.status());
    await cluster.settled();
    return cluster;
  }

  /** Returns the id, name and address of a machine. @throws if there is no such machine */
  at(machine: number): MachineIdentity {
    const found = this.#identities[machine - 1];
    if (found === undefined) throw new Error(`lab ${this.lab.name} has no machine ${machine}`);
    return found;
  }

  /**
   * @param via - number of the machine whose API is used
   * @param user - user name that muster records with each change
   */
  async api(via = 1, user?: string): Promise<ApiClient> {
    const endpoint = `unix:${this.at(via).socket}`;
    const named = user === undefined ? {} : { user };
    return createApiClient({ endpoint, timeoutMs: 10_000, ...named });
  }

  /**
   * Waits until a test can act: every musterd serves its API, gets answers from etcd, is registered
   * and is as current as the others. One of them leads, and all know the leader and each other.
   * A test calls this after it has restarted or reconnected etcd, a musterd or a machine.
   * @param without - machines that have to be absent, or whose musterd has to be stopped
   * @returns the number of the machine that leads
   */
  async settled(without: readonly number[] = []): Promise<number> {
    const members: Member[] = [];
    for (const identity of this.#identities) {
      const { machine } = identity;
      if (without.includes(machine)) continue;
      const isWorker = this.#servers > 0 && machine > this.#servers;
      members.push({ ...identity, api: isWorker ? null : await this.api(machine) });
    }
    return waitFor('the cluster to settle', () => probeSettled(members), 60_000);
  }

  /**
   * Submits units and waits until all are in the state. @throws with the reasons if some are not
   */
  async launch(
    units: readonly UnitWriteRequest[],
    until: AwaitedUnitState = 'launched',
    via = 1,
  ): Promise<void> {
    const api = await this.api(via);
    const desiredState = until === 'loaded' ? 'loaded' : 'launched';
    const { revision } = await api.writeUnits(units.map((unit) => ({ desiredState, ...unit })));
    await this.wait(
      units.map((unit) => unit.name),
      { until, afterRevision: revision, via },
    );
  }

  async wait(
    names: readonly string[],
    {
      until,
      afterRevision = 0,
      via = 1,
    }: { until: AwaitedUnitState; afterRevision?: number; via?: number },
  ): Promise<void> {
    const api = await this.api(via);
    const lines: string[] = [];
    for await (const line of api.wait({
      units: [...names],
      until,
      afterRevision,
      timeoutMs: 60_000,
    })) {
      lines.push(JSON.stringify(line));
      if (line.type === 'end' && line.failed === 0 && line.pending.length === 0) return;
    }
    throw new Error(
      `waited for ${names.join(', ')} to be ${until}; musterd said:\n${lines.join('\n')}`,
    );
  }

  async destroy(names: readonly string[], via = 1): Promise<void> {
    const { revision } = await (await this.api(via)).destroyUnits(names);
    await this.wait(names, { until: 'absent', afterRevision: revision, via });
  }

  /** Returns the end of the log of the musterd that leads, for the message of a failed test. */
  async leaderLog(): Promise<string> {
    const { leader } = await (await this.api()).cluster();
    const machine = this.numbers.get(leader?.machine ?? '');
    if (machine === undefined) return 'there is no leader';
    return this.lab.sh(machine, 'journalctl -u musterd -o cat --no-pager -n 100');
  }

  /** Returns the states of all units, from the API of machine `via`. */
  async states(via = 1): Promise<readonly UnitStateBody[]> {
    return (await this.api(via)).states();
  }

  /**
   * Waits until the API reports a unit as active on one of these machines only. @returns its number
   */
  async waitForActive(
    unit: string,
    on: readonly number[],
    timeoutMs: number,
    via: number,
  ): Promise<number> {
    return waitFor(
      `${unit} to be active on one of ${on.join()}`,
      async (): Promise<Probed<number>> => {
        const states = (await this.states(via)).filter((state) => state.unit === unit);
        const active = states.filter((s) => s.activeState === 'active' && s.isCurrent);
        const number = this.numbers.get(active[0]?.machine ?? '') ?? 0;
        if (active.length === 1 && on.includes(number)) return { done: true, value: number };
        return {
          done: false,
          saw:
            states.map((s) => `${this.numbers.get(s.machine)}: ${s.activeState}`).join(', ') ||
            'no state',
        };
      },
      timeoutMs,
    );
  }

  /** Returns the cluster's keys in etcd, with the revisions at which they were last written. */
  async keys(): Promise<ReadonlyMap<string, string>> {
    const answer: { kvs?: { key: string; mod_revision: string }[] } = JSON.parse(
      await this.#askEtcd('range', { keys_only: true }),
    );
    return new Map((answer.kvs ?? []).map((kv) => [atob(kv.key), kv.mod_revision]));
  }

  /** Deletes all keys of the cluster in etcd. */
  async wipeStore(): Promise<void> {
    await this.#askEtcd('deleterange', {});
  }

  /** Sends a request about all keys below `/muster/` to etcd, from inside the lab's network. */
  async #askEtcd(what: 'range' | 'deleterange', options: object): Promise<string> {
    const { endpoints } = await this.lab.status();
    const body = { key: btoa('/muster/'), range_end: btoa('/muster0'), ...options };
    const script = `fetch(process.argv[1], { method: 'POST', body: process.argv[2] })
      .then(async (answer) => {
        process.exitCode = answer.ok ? 0 : 1;
        console.log(await answer.text());
      })`;
    const url = `${endpoints[0]}/v3/kv/${what}`;
    return this.lab.net(process.execPath, '-e', script, url, JSON.stringify(body));
  }

  /** Returns which of these units systemd runs, on all machines that are on. */
  async running(units: readonly string[]): Promise<readonly Running[]> {
    const on = (await this.lab.status()).machines.filter(({ state }) => state === 'running');
    // `Id` gives a paragraph also to the units that have no MainPID.
    const show = `systemctl show -p Id -p MainPID -- ${units.map(quote).join(' ')}`;
    const found: Running[] = [];
    for (const { machine } of units.length === 0 ? [] : on) {
      const paragraphs = (await this.lab.sh(machine, show)).split('\n\n');
      if (paragraphs.length !== units.length) throw new Error(`${show}: ${paragraphs.join()}`);
      const pids = paragraphs.map((text) => Number(/^MainPID=(\d+)$/m.exec(text)?.[1] ?? 0));
      const copies = units.map((unit, i) => ({ unit, machine, mainPid: pids[i] ?? 0 }));
      found.push(...copies.filter(({ mainPid }) => mainPid !== 0));
    }
    return found;
  }
}

/** Quotes a word for sh. */
export function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}

/** A service that runs until it is stopped. */
export function sleeper(name: string, fleet = ''): UnitWriteRequest {
  const placement = fleet === '' ? '' : `[X-Fleet]\n${fleet}\n`;
  return { name, file: `[Service]\nExecStart=/bin/sleep infinity\n${placement}` };
}
