import { readFile } from 'node:fs/promises';
import { preparationUser } from '../checks/check-requests.ts';
import { monotonicMs } from '../evidence.ts';
import type { JournalEntry, PastRestore, Request } from '../evidence.ts';
import { describeFault, isComeback, isOperation } from '../faults/fault.ts';
import type { Operation, PastFault, PlannedFault } from '../faults/fault.ts';
import type { Tools } from '../faults/inject-fault.ts';
import { movingKey, movingValue } from '../units.ts';
import { comeBack } from './come-back.ts';
import type { Backup, ComebackOptions } from './come-back.ts';
import { keepJournals, readJournals } from './journal.ts';
import { Servers, until } from './servers.ts';

type RoundSoFar = Pick<ComebackOptions, 'round' | 'injected'>;

/** musterd adds this setting to `etcd.env` if it is missing, in a turn of maintenance. */
const setting = 'ETCD_SNAPSHOT_COUNT=';

/** Causes the operations of a run, and sees them through with the commands that people use. */
export class Operator {
  readonly restores: PastRestore[] = [];
  readonly #tools: Tools;
  readonly #faults: PastFault[];
  readonly #requests: Request[];
  readonly #servers: Servers;
  #backup: Backup | null = null;
  #keepsJournals = false;
  #hasFailed = false;

  /** The operator adds to the `faults` and `requests` of the run. */
  constructor(tools: Tools, faults: PastFault[], requests: Request[]) {
    this.#tools = tools;
    this.#faults = faults;
    this.#requests = requests;
    this.#servers = new Servers(tools.cluster, faults);
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  async journal(): Promise<readonly JournalEntry[]> {
    return this.#keepsJournals ? readJournals(this.#tools.cluster) : [];
  }

  /** Takes the backup that a round needs. The requests and faults of the round then outdate it. */
  async prepare(faults: readonly PlannedFault[]): Promise<void> {
    const { cluster } = this.#tools;
    if (!this.#keepsJournals && faults.some(isOperation)) {
      await keepJournals(cluster);
      this.#keepsJournals = true;
    }
    const plan = faults.filter(isComeback).find(({ kind }) => kind === 'restore');
    if (plan === undefined || (plan.isSameFile === true && this.#backup !== null)) return;
    const via = this.#otherThan(plan.server);
    await cluster.lab.sh(via, 'musterctl backup --force /root/saved.backup');
    const { pid } = await cluster.lab.machine(via);
    const content = await readFile(`/proc/${pid}/root/root/saved.backup`);
    this.#backup = { content, savedAt: monotonicMs() };
  }

  /** @returns the step that has failed; empty: the cluster is whole again */
  async seeThrough(operation: Operation, round: RoundSoFar): Promise<readonly string[]> {
    const from = monotonicMs();
    try {
      await this.#carryOut(operation, round);
      return [];
    } catch (error) {
      this.#hasFailed = true;
      // Only a machine that runs can give its logs.
      const problems = [`${describeFault(operation)} has failed: ${String(error)}`];
      for (const machine of this.#servers.lost)
        await this.#servers
          .bringBack(machine)
          .catch((next: unknown) => problems.push(String(next)));
      return problems;
    } finally {
      this.#faults.push({ fault: operation, from, until: monotonicMs() });
    }
  }

  async #carryOut(operation: Operation, round: RoundSoFar): Promise<void> {
    if (operation.kind === 'maintenance') return this.#maintain(round);
    if (operation.kind === 'replace-server') return this.#replace(operation.server);
    const backup = operation.kind === 'restore' ? this.#backup : null;
    const parts = { plan: operation, backup, servers: this.#servers, requests: this.#requests };
    this.restores.push(await comeBack({ ...this.#tools, ...round, ...parts }));
  }

  /** The files are reached from this system, so that no fault of a server is in the way. */
  async #maintain({ injected }: RoundSoFar): Promise<void> {
    const { cluster, store } = this.#tools;
    const files = store.members.map((member) => `${cluster.lab.stateOf(member)}/etcd/etcd.env`);
    await cluster.lab.net('sed', '-i', `/^${setting}/d`, ...files);
    await injected;
    await until('all servers to have had their turn', async () => {
      for (const file of files)
        if (!(await readFile(file, 'utf8')).includes(setting)) return `${file} lacks ${setting}`;
      const turn = (await store.read()).records.find(({ key }) => key === 'roster/turn');
      return turn === undefined ? null : JSON.stringify(turn.record);
    });
  }

  async #replace(server: number): Promise<void> {
    const { cluster, store } = this.#tools;
    const via = this.#otherThan(server);
    const { id, name } = cluster.at(server);
    const api = await cluster.api(via, preparationUser);
    await this.#servers.destroy(server);
    await until(`server ${server} to be absent`, async () =>
      (await api.machines()).some((each) => each.id === id) ? 'it is listed' : null,
    );
    await cluster.lab.sh(via, `musterctl machine forget --yes ${name}`);
    await this.#servers.untilVoting(store.members.length - 1, via);
    await this.#servers.bringBack(server);
    await this.#servers.join(server, via, 'server');
    await this.#servers.untilVoting(store.members.length, via);
    // Units that need this metadata count on machine 1.
    if (server === 1) await api.patchMetadata(id, { [movingKey]: movingValue });
  }

  #otherThan(server: number): number {
    return (server % this.#tools.store.members.length) + 1;
  }
}
