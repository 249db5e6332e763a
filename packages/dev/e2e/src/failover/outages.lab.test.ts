// lab: 110 s
// suite: nightly
import { checkRequests, preparationUser } from '@muster/chaos/checks/check-requests';
import { checkAnswers, checkFence } from '@muster/chaos/checks/check-store';
import { sendRequests } from '@muster/chaos/client';
import type { Evidence, Request } from '@muster/chaos/evidence';
import { monotonicMs } from '@muster/chaos/evidence';
import { injectFault } from '@muster/chaos/faults/inject-fault';
import type { Tools } from '@muster/chaos/faults/inject-fault';
import { Links } from '@muster/chaos/faults/links';
import { Observer } from '@muster/chaos/observer';
import { StoreAccess } from '@muster/chaos/store-access';
import { StoreRecorder } from '@muster/chaos/store-recorder';
import { history } from '@muster/chaos/testing/history';
import { Cluster, sleeper } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';

jest.setTimeout(300_000);

const machines = [1, 2, 3];
/** Units for which there are no requests. */
const still = ['chaos-1.service', 'chaos-2.service', 'chaos-3.service', 'chaos-all.service'];
/** Returns the unit that a client restarts again and again through this machine. */
const busy = (machine: number): string => `chaos-busy-${machine}.service`;

type Fault = Parameters<typeof injectFault>[1];

let tools: Tools;
let observer: Observer;
let sockets: ReadonlyMap<number, string>;
let round = 0;

beforeAll(async () => {
  const cluster = await Cluster.up(3, { etcd: 3 });
  const links = await Links.open(cluster, []);
  const store = new StoreAccess(links.sockets);
  const recorder = new StoreRecorder(store, 1);
  tools = { cluster, links, store, recorder };
  observer = new Observer(cluster.lab.name, machines.length);
  const status = await cluster.lab.status();
  sockets = new Map(status.machines.map(({ machine, socket }) => [machine, socket]));
  recorder.start();
  observer.start();
  const units = [
    ...still.slice(0, 3).map((name) => sleeper(name, 'Conflicts=chaos-[123].service')),
    sleeper('chaos-all.service', 'Global=true'),
    ...machines.map((machine) => sleeper(busy(machine))),
  ];
  const { revision } = await (
    await cluster.api(1, preparationUser)
  ).writeUnits(units.map((unit) => ({ ...unit, desiredState: 'launched' })));
  const names = units.map(({ name }) => name);
  await cluster.wait(names, { until: 'launched', afterRevision: revision });
});
afterAll(async () => {
  observer?.stop();
  await tools?.recorder.stop();
  tools?.store.close();
  await tools?.links.close();
  await tools?.cluster.lab.down();
});

/** Returns the processes and assignments of the units without requests. */
async function untouched(): Promise<readonly string[]> {
  const processes = observer
    .alive()
    .filter(({ unit }) => still.includes(unit))
    .map(({ unit, machine, pid }) => `${unit} on ${machine}: ${pid}`);
  const { records } = await tools.store.read();
  const assignments = records
    .map(({ key, record }) => `${key} ${String(record?.['nonce'])}`)
    .filter((text) => still.some((unit) => text.startsWith('assignment/') && text.includes(unit)));
  return [...processes, ...assignments].sort();
}

/** Requests restarts through every machine, twice a second, until shortly after the fault. */
async function sendDuring(fault: Fault): Promise<readonly Request[]> {
  const { cluster } = tools;
  round += 1;
  const over = new AbortController();
  const clients = machines.map((via) =>
    Array.from({ length: 100 }, (_, i) => ({
      atMs: i * 500,
      wish: { action: 'restart' as const, unit: busy(via) },
      by: 'api' as const,
      via,
    })),
  );
  const asking = sendRequests(
    { cluster, cast: [], sockets },
    { clients, round, began: monotonicMs(), signal: over.signal },
  );
  await injectFault(tools, fault);
  over.abort();
  return asking;
}

/** Waits until every machine accepts a write and carries it out. */
async function waitForRecovery(): Promise<void> {
  const { cluster } = tools;
  await cluster.settled();
  for (const via of machines) {
    await waitFor(
      `machine ${via} to take a write`,
      async () => {
        const { revision } = await (
          await cluster.api(via, preparationUser)
        ).writeUnits([{ name: busy(via), restart: true }]);
        await cluster.wait([busy(via)], { until: 'launched', afterRevision: revision, via });
        return { done: true, value: null };
      },
      30_000,
    );
  }
}

async function evidence(requests: readonly Request[]): Promise<Evidence> {
  const { recorder, store, cluster } = tools;
  const { revision } = await store.read();
  await waitFor(
    `the record to have revision ${revision}`,
    () =>
      Promise.resolve(
        recorder.next > revision
          ? { done: true, value: null }
          : { done: false, saw: `${recorder.next - 1} ${recorder.gap ?? ''}` },
      ),
    30_000,
  );
  return history({ machines: cluster.numbers, requests, changes: [...recorder.changes] });
}

const asked: Request[] = [];

test.each<Fault>([
  { kind: 'etcd-away', forMs: 12_000 },
  { kind: 'etcd-no-quorum', forMs: 6000 },
  { kind: 'etcd-leader-kill', forMs: 3000 },
  { kind: 'etcd-slow', member: 1, forMs: 4000 },
  { kind: 'musterd-hang-compaction', machine: 2, forMs: 4000 },
])('%j affects no unit, and all requests get a correct answer', async (fault) => {
  const before = await untouched();
  expect(before).toHaveLength(2 * (3 + machines.length));
  const requests = await sendDuring(fault);
  asked.push(...requests);
  await waitForRecovery();
  expect(await untouched()).toEqual(before);
  const { changes, ...rest } = await evidence(asked);
  const all = { ...rest, changes };
  expect([...checkRequests(all), ...checkFence(all), ...checkAnswers(all)]).toEqual([]);
  // If all of etcd failed, some requests must have failed too.
  const failed = requests.filter(({ outcome }) => outcome === 'unknown');
  const isTotal = fault.kind === 'etcd-away' || fault.kind === 'etcd-no-quorum';
  expect(failed.length > 0 || !isTotal).toBe(true);
  for (const { answer } of failed) expect(answer).toMatch(/etcd|no answer|reach/);
});

test.each(machines)('while member %i hangs, all machines use the other members', async (member) => {
  const fault: Fault = { kind: 'etcd-hang', member, forMs: 9500 };
  const before = await untouched();
  const requests = await sendDuring(fault);
  asked.push(...requests);
  for (const via of machines) {
    const own = requests.filter((request) => request.via === via);
    const done = own.filter(({ outcome }) => outcome === 'done');
    const answers = own.map(({ outcome, answer, askedAt, answeredAt }) => {
      return `${outcome} after ${answeredAt - askedAt} ms: ${answer}`;
    });
    // Calls that were under way may fail. The next ones use another member.
    expect({ via, member, answers, isMostlyDone: done.length > own.length / 2 }).toEqual({
      via,
      member,
      answers,
      isMostlyDone: true,
    });
  }
  await waitForRecovery();
  expect(await untouched()).toEqual(before);
  const all = await evidence(asked);
  expect([...checkRequests(all), ...checkFence(all), ...checkAnswers(all)]).toEqual([]);
});
