import { setMaxListeners } from 'node:events';
import { Cluster } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { checkEvidence } from './checks/check.ts';
import { preparationUser } from './checks/check-requests.ts';
import { sendRequests, sleepUntil } from './client.ts';
import type { ClientOptions } from './client.ts';
import { converge } from './converge.ts';
import { monotonicMs } from './evidence.ts';
import type { Evidence, Request, Round, Violation } from './evidence.ts';
import { describeFault, isOperation } from './faults/fault.ts';
import type { PastFault, TimedFault } from './faults/fault.ts';
import { aimFault } from './faults/aim-fault.ts';
import { injectFault } from './faults/inject-fault.ts';
import type { Tools } from './faults/inject-fault.ts';
import { Links } from './faults/links.ts';
import { readNotes } from './notes.ts';
import { Observer } from './observer.ts';
import { Operator } from './operations/operator.ts';
import { isLossRound, lengthOf } from './faults/plan-faults.ts';
import { planRequests } from './plan-requests.ts';
import type { Clients } from './plan-requests.ts';
import { layoutFor, upOptionsFor } from './shape.ts';
import type { Setup } from './shape.ts';
import { StoreAccess } from './store-access.ts';
import { StoreRecorder } from './store-recorder.ts';
import { makeCast, movingKey, movingValue } from './units.ts';
import type { CastUnit } from './units.ts';

export interface RunOptions {
  readonly lab: Lab;
  readonly setup: Setup;
  /** The seed of the requests. */
  readonly seed: number;
  /** Returns the faults of a round; null: the run ends. */
  readonly faultsOf: (round: number) => readonly TimedFault[] | null;
  /** Returns the requests of a round. Absent or null: they follow from the seed. */
  readonly requestsOf?: (round: number) => Clients | null;
  /** Gets a line for people about each round. */
  readonly say: (text: string) => void;
}

export interface Outcome {
  readonly evidence: Evidence;
  readonly violations: readonly Violation[];
}

/**
 * Boots a lab and runs rounds of faults and requests in it. After each round, the evidence is
 * checked. The run ends at the first violation and leaves the lab up, because it has the logs.
 */
export async function runChaos(options: RunOptions): Promise<Outcome> {
  const { lab, setup, say } = options;
  const { machines, servers, proxied } = layoutFor(setup);
  const cluster = await Cluster.up(machines, upOptionsFor(setup), lab);
  const links = await Links.open(cluster, proxied);
  const observer = new Observer(lab.name, machines);
  const tls = servers === 0 ? null : (member: number) => `${lab.stateOf(member)}/tls`;
  const store = new StoreAccess(links.sockets, tls);
  const recorder = new StoreRecorder(store, 1);
  try {
    await cluster.settled();
    recorder.start();
    observer.start();
    const run = await Run.prepare({ cluster, links, store, recorder }, observer, options);
    say(`${run.cast.length} units run on ${machines} machines`);
    return await run.rounds();
  } finally {
    observer.stop();
    await recorder.stop();
    store.close();
    await links.close();
  }
}

class Run {
  readonly cast: readonly CastUnit[];
  readonly #tools: Tools;
  readonly #observer: Observer;
  readonly #options: RunOptions;
  readonly #clients: ClientOptions;
  readonly #operator: Operator;
  readonly #rounds: Round[] = [];
  readonly #faults: PastFault[] = [];
  readonly #requests: Request[] = [];

  private constructor(
    tools: Tools,
    observer: Observer,
    options: RunOptions,
    clients: ClientOptions,
  ) {
    this.cast = clients.cast;
    this.#tools = tools;
    this.#observer = observer;
    this.#options = options;
    this.#clients = clients;
    this.#operator = new Operator(tools, this.#faults, this.#requests);
  }

  /** Submits the units and waits until they run. @throws if they do not in time */
  static async prepare(tools: Tools, observer: Observer, options: RunOptions): Promise<Run> {
    const { cluster } = tools;
    const status = await cluster.lab.status();
    const cast = makeCast(status.machines.map(({ id }) => id));
    const sockets = new Map(status.machines.map(({ machine, socket }) => [machine, socket]));
    const clients = { cluster, cast, sockets };
    const api = await cluster.api(1, preparationUser);
    for (const machine of [1, 3]) {
      const { id } = await cluster.lab.machine(machine);
      await api.patchMetadata(id, { [movingKey]: movingValue });
    }
    await api.writeUnits(
      cast.map(({ name, file, desiredState }) => ({ name, file, desiredState })),
    );
    const problems = await converge(cluster, tools.store, cast);
    if (problems.length > 0)
      throw new Error(`the units do not run before the first fault: ${problems.join('; ')}`);
    observer.assertUnitsVisible();
    return new Run(tools, observer, options, clients);
  }

  async rounds(): Promise<Outcome> {
    for (let number = 1; ; number += 1) {
      const faults = this.#options.faultsOf(number);
      if (faults !== null) await this.#round(number, faults);
      const evidence = await this.#evidence();
      const violations = this.#check(evidence);
      if (faults === null || violations.length > 0) return { evidence, violations };
    }
  }

  async #round(number: number, faults: readonly TimedFault[]): Promise<void> {
    const from = monotonicMs();
    await this.#operator.prepare(faults.map(({ fault }) => fault));
    const began = monotonicMs();
    const lengthMs = lengthOf(faults) + 2000;
    const { machines, servers } = layoutFor(this.#options.setup);
    const over = new AbortController();
    // Every client adds a listener, and Node would warn about so many.
    setMaxListeners(0, over.signal);
    const clients =
      this.#options.requestsOf?.(number) ??
      planRequests(this.#options.seed, number, {
        cast: this.cast,
        machines,
        servers,
        lengthMs,
        isLossRound: isLossRound(faults),
      });
    const sending = sendRequests(this.#clients, {
      clients,
      round: number,
      began,
      signal: over.signal,
    });
    const problems: string[] = [];
    const injected = Promise.all(faults.map((timed) => this.#injectFault(timed, began)));
    const operations = faults.map(async ({ atMs, fault }) => {
      if (!isOperation(fault)) return;
      await sleepUntil(began + atMs, over.signal);
      problems.push(...(await this.#operator.seeThrough(fault, { round: number, injected })));
    });
    const [what] = await Promise.all([injected, ...operations]);
    over.abort();
    const requests = await sending;
    this.#requests.push(...requests);
    const quietFrom = monotonicMs();
    const unsettled = problems.length > 0 ? problems : await this.#settle(requests);
    const until = monotonicMs();
    this.#rounds.push({ number, from, until, unsettled });
    const settled = unsettled.length === 0 ? 'settled' : 'NOT settled';
    const took = ((until - quietFrom) / 1000).toFixed(1);
    this.#options.say(
      `round ${number}: ${what.join(', ')}; ${requests.length} requests; ${settled} after ${took} s`,
    );
  }

  /**
   * Waits until the cluster has settled. Units that were stopped with systemctl may be down at
   * first. They have to run once muster was asked to start them.
   */
  async #settle(requests: readonly Request[]): Promise<readonly string[]> {
    const { cluster, store } = this.#tools;
    await this.#uncordonAll();
    const stopped = requests.flatMap(({ wish }) =>
      wish.action === 'hand-stop' ? [wish.unit] : [],
    );
    const unsettled = await converge(cluster, store, this.cast, new Set(stopped));
    if (unsettled.length > 0 || stopped.length === 0) return unsettled;
    const api = await cluster.api(1, preparationUser);
    const launched = (await api.units()).filter(
      ({ name, desiredState }) => stopped.includes(name) && desiredState === 'launched',
    );
    if (launched.length === 0) return unsettled;
    await api.writeUnits(
      launched.map(({ name }) => ({ name, desiredState: 'launched', startFailed: true })),
    );
    return converge(cluster, store, this.cast);
  }

  /** Gives all machines units again, so that the cluster can do what was requested. */
  async #uncordonAll(): Promise<void> {
    const { cluster } = this.#tools;
    for (const id of cluster.numbers.keys()) {
      await waitFor(
        `machine ${cluster.numbers.get(id)} to be uncordoned`,
        async () => {
          await (await cluster.api(1, preparationUser)).uncordon(id);
          return { done: true, value: null };
        },
        30_000,
      );
    }
  }

  /** @returns what has happened, for people */
  async #injectFault({ atMs, fault: planned }: TimedFault, began: number): Promise<string> {
    if (isOperation(planned)) return `${describeFault(planned)} at ${atMs / 1000} s`;
    await sleepUntil(began + atMs, new AbortController().signal);
    try {
      const fault = await aimFault(this.#tools, planned);
      const from = monotonicMs();
      const lost = await injectFault(this.#tools, fault);
      this.#faults.push({ fault, from, until: monotonicMs(), ...(lost === null ? {} : { lost }) });
      const aim = fault === planned ? '' : ` (${planned.kind})`;
      return `${describeFault(fault)}${aim} at ${atMs / 1000} s`;
    } catch (cause) {
      throw new Error(`the lab failed to inject ${describeFault(planned)}`, { cause });
    }
  }

  async #evidence(): Promise<Evidence> {
    const { cluster, store, recorder } = this.#tools;
    // After an operation has failed there may be no store, but the evidence is needed all the more.
    const { revision } = this.#operator.hasFailed ? { revision: 0 } : await store.read();
    await waitFor(
      `the record of the store to have revision ${revision}`,
      async () => {
        const isThere = recorder.next > revision || recorder.gap !== null;
        return isThere
          ? { done: true, value: null }
          : { done: false, saw: `up to ${recorder.next - 1}` };
      },
      20_000,
    );
    return {
      shape: this.#options.setup.shape,
      cast: this.cast,
      machines: cluster.numbers,
      rounds: [...this.#rounds],
      faults: [...this.#faults],
      processes: this.#observer.processes(),
      notes: await readNotes(cluster),
      requests: [...this.#requests],
      changes: [...recorder.changes],
      elections: [...recorder.elections],
      answers: [...recorder.answers],
      journal: await this.#operator.journal(),
      restores: [...this.#operator.restores],
    };
  }

  #check(evidence: Evidence): readonly Violation[] {
    const { gap } = this.#tools.recorder;
    const incomplete = gap === null ? [] : [{ invariant: 'evidence', text: gap }];
    return [...incomplete, ...checkEvidence(evidence)];
  }
}
