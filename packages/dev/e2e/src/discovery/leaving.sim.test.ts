import { bumpRestartCounter } from '@muster/core/model/restart-counters';
import { buildHostNameTable } from '@muster/core/names/name-table';
import type { MemoryStore } from '@muster/registry/memory/memory-store';
import type { Watch } from '@muster/registry/store/store';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';

const service = '[Service]\nExecStart=/bin/sleep infinity\n';
const named = `${service}LoadCredential=key\n[X-Fleet]\nPorts=80\n`;
const draining = `${named}DrainSec=30s\n`;
const withVersion = (text: string): string => text.replace('infinity', '1d');
const unit = 'web@1.service';

let cluster: MemoryCluster;
/** The machine of `unit`. */
let machine: MemoryMachine;
/** The number of a machine that is not that of `unit`. */
let other: number;
let jobsBefore: number;

afterEach(() => cluster.stop());

async function launch(
  text: string,
  instances = 2,
  prepare?: (store: MemoryStore) => void,
): Promise<void> {
  cluster = new MemoryCluster(3);
  prepare?.(cluster.store);
  await cluster.start();
  await cluster.setCredential('key', 'one');
  for (let i = 1; i <= instances; i += 1) await cluster.write(`web@${i}.service`, text);
  const [number = 0] = await cluster.where(unit);
  machine = cluster.machine(number);
  other = (number % 3) + 1;
  await pass(10);
}

async function pass(seconds: number): Promise<void> {
  await cluster.clock.advance(seconds * 1000);
}

/** Launches further units on the machine of `unit`, and forgets all jobs so far. */
async function begin(neighbours: Readonly<Record<string, string>> = {}): Promise<void> {
  for (const [name, text] of Object.entries(neighbours))
    await cluster.write(name, `${text}[X-Fleet]\nMachineID=${machine.id}\n`);
  jobsBefore = machine.systemd.asked.length;
}

function jobs(): string[] {
  return machine.systemd.asked.slice(jobsBefore).map((job) => `${job.type} ${job.unit}`);
}

function isListed(): boolean {
  const { records } = cluster.machine(other).registry.addresses.snapshot();
  return records.get(`${unit}/${machine.id}`)?.isUp === true;
}

/** Runs until the first job. @returns the seconds for which the copy had been out of its name */
async function secondsOut(order: () => Promise<unknown>): Promise<number> {
  let outAt: number | null = null;
  let jobAt: number | null = null;
  const over = new AbortController();
  const watching = (async (): Promise<void> => {
    while (!over.signal.aborted && jobAt === null) {
      const now = cluster.clock.monotonic();
      if (jobs().length > 0) jobAt = now;
      else outAt = isListed() ? null : (outAt ?? now);
      await cluster.clock.sleep(100, over.signal);
    }
  })();
  await order();
  await pass(25);
  over.abort();
  await watching;
  if (jobAt === null) throw new Error('systemd was asked for nothing');
  return Math.round((jobAt - (outAt ?? jobAt)) / 1000);
}

async function drain(): Promise<void> {
  const task = {
    type: 'drain',
    state: 'draining',
    since: 0,
    units: 1,
    origin: { by: 'test' },
  } as const;
  await machine.registry.units.writeMaintenance(machine.id, { task }, 0);
}

const restart = (name = unit): Promise<void> => cluster.changeCounters(name, bumpRestartCounter);

test.each<[string, string, () => Promise<unknown>]>([
  ['a new file', 'restart', () => cluster.write(unit, withVersion(draining))],
  ['a new file without DrainSec=', 'restart', () => cluster.write(unit, withVersion(named))],
  ['a restart', 'restart', restart],
  ['a new credential', 'restart', () => cluster.setCredential('key', 'two')],
  ['a stop', 'stop', () => cluster.write(unit, draining, 'loaded')],
  ['an unload', 'stop', () => cluster.write(unit, draining, 'inactive')],
  ['a destroy', 'stop', () => cluster.destroy(unit)],
  ['a move, which has taken it out already', 'stop', drain],
])('a copy is out of its name for 6 s before %s', async (_, job, order) => {
  await launch(draining);
  await begin();
  expect(await secondsOut(order)).toBe(6);
  expect(jobs()).toEqual([`${job} ${unit}`]);
  expect(isListed()).toBe(job === 'restart');
});

test.each([
  ['only its next file has DrainSec=', named, draining, 2, 6],
  ['it moves stop-first', `${draining}OnPartition=stop\n`, null, 2, 6],
  ['its old copy of a move had only MinReadySec=1', `${draining}MinReadySec=1\n`, null, 1, 6],
  ['DrainSec= is shorter', draining, `${named}DrainSec=2s\n`, 2, 2],
  ['DrainSec= is 0', draining, `${named}DrainSec=0\n`, 2, 0],
  ['it has no DrainSec=', named, named, 2, 0],
  ['no other copy is up', draining, draining, 1, 0],
])('the wait if %s', async (_, text, next, instances, seconds) => {
  await launch(text, instances);
  await begin();
  const order = next === null ? drain : () => cluster.write(unit, withVersion(next));
  expect(await secondsOut(order)).toBe(seconds);
});

test('a unit without a name waits for nothing', async () => {
  await launch(`${service}[X-Fleet]\nDrainSec=30s\n`);
  await begin();
  await restart();
  expect(jobs()).toEqual([`restart ${unit}`]);
});

test('copies that all stop at once have nobody to wait for', async () => {
  await launch(draining);
  await cluster.destroy(unit);
  await cluster.destroy('web@2.service');
  expect([await cluster.where(unit), await cluster.where('web@2.service')]).toEqual([[], []]);
});

test('the copy returns if the order is withdrawn, and the next order waits anew', async () => {
  await launch(draining);
  await begin();
  await cluster.write(unit, withVersion(draining));
  expect(await cluster.states(unit)).toMatchObject([
    { activeState: 'deactivating', subState: 'draining' },
  ]);
  await cluster.write(unit, draining);
  await pass(60);
  expect([isListed(), jobs()]).toEqual([true, []]);
  expect(await secondsOut(restart)).toBe(6);
});

test('it stays in its name while its next start lacks something', async () => {
  await launch(draining);
  await begin();
  await cluster.write(unit, draining.replace('=key', '=missing'));
  await pass(10);
  expect([isListed(), jobs()]).toEqual([true, []]);
});

test('only the units whose stop is bound to its own wait with it', async () => {
  await launch(`[Unit]\nPartOf=db.service\n${draining}`);
  await begin({
    'db.service': service,
    'logs.service': `[Unit]\nPartOf=${unit}\n${service}`,
    'other.service': service,
  });
  for (const name of ['db.service', 'logs.service', 'other.service']) await restart(name);
  expect([isListed(), jobs()]).toEqual([false, ['restart other.service']]);
  await pass(3);
  expect(jobs().slice(1)).toEqual(['restart db.service', 'restart logs.service']);
  await pass(3);
  expect(isListed()).toBe(true);
});

test('the next musterd keeps the copy out of its name, and restarts it once', async () => {
  await launch(draining);
  await begin();
  const seconds = await secondsOut(async () => {
    await restart();
    await machine.kill(1_000);
    cluster.store.expireLease(machine.id);
    machine.start();
  });
  expect(seconds).toBeGreaterThanOrEqual(6);
  expect([isListed(), jobs()]).toEqual([true, [`restart ${unit}`]]);
});

test.each([
  ['a stop is completed', 'loaded', [`stop ${unit}`]],
  ['nothing is restarted', 'launched', []],
] as const)('if etcd goes away before the name has changed, %s', async (_, state, expected) => {
  await launch(draining);
  await begin();
  cluster.onCommit = (keys) => {
    if (keys.some((key) => key.includes('/state/'))) cluster.store.outage(true);
  };
  await cluster.write(unit, withVersion(draining), state);
  await pass(25);
  expect(jobs()).toEqual([]);
  await pass(10);
  expect(jobs()).toEqual(expected);
});

test('a lost lease ends a unit with OnPartition=stop in the middle of its wait', async () => {
  await launch(`${draining}OnPartition=stop\n`);
  cluster.onCommit = (keys) => {
    if (keys.some((key) => key.includes('/state/'))) cluster.store.outage(true, machine.id);
  };
  await restart();
  expect(await machine.up()).toEqual([unit]);
  await pass(10);
  expect(await machine.up()).toEqual([]);
});

describe('if the watch of the names has not seen the other copy come up', () => {
  const watches: { readonly owner: string; readonly watch: Watch }[] = [];
  const ownWatch = (): Watch | undefined =>
    watches.findLast(({ owner }) => owner === machine.id)?.watch;
  const catchUp = (): void => ownWatch()?.resume();

  function noteWatches(store: MemoryStore): void {
    const connect = store.connect.bind(store);
    store.connect = (owner) => {
      const connection = connect(owner);
      const watch: typeof connection.watch = (ranges, listener) => {
        const opened = connection.watch(ranges, listener);
        if (JSON.stringify(ranges).includes('/address/')) watches.push({ owner, watch: opened });
        return opened;
      };
      return { ...connection, watch };
    };
  }

  async function fallBehind(text: string): Promise<void> {
    await launch(text, 1, noteWatches);
    ownWatch()?.pause();
    await cluster.write('web@2.service', text);
    await begin();
  }

  test.each([
    ['a restart', draining, restart],
    ['a destroy', draining, () => cluster.destroy(unit)],
    ['the first file with DrainSec=', named, () => cluster.write(unit, withVersion(draining))],
  ])('the copy waits for its clients before %s', async (_, text, order) => {
    await fallBehind(text);
    const seconds = await secondsOut(async () => {
      await order();
      catchUp();
    });
    expect(seconds).toBeGreaterThanOrEqual(6);
  });

  test('the copy waits for its clients before a reboot', async () => {
    await fallBehind(draining);
    const cordoned = { cordon: { origin: { by: 'test' } } };
    await machine.registry.units.writeMaintenance(machine.id, cordoned, 0);
    await pass(0.1);
    expect(machine.agent?.leaving.mayGoDown()).toBe(false);
    await pass(1);
    expect(machine.agent?.leaving.mayGoDown()).toBe(false);
    catchUp();
    await pass(4);
    expect([isListed(), machine.agent?.leaving.mayGoDown()]).toEqual([false, false]);
    await pass(4);
    expect(machine.agent?.leaving.mayGoDown()).toBe(true);
  });

  test('a copy without DrainSec= does not wait for the watch', async () => {
    await fallBehind(named);
    await restart();
    expect(jobs()).toEqual([`restart ${unit}`]);
  });
});

describe('behind a proxy', () => {
  const routed = `${service}[X-Fleet]\nPorts=80\nRoute=shop.test\n`;
  const use = (...ports: number[]): Promise<void> =>
    cluster
      .machine(other)
      .registry.proxy.publish(
        { hash: 'h', revision: 1, refused: [] },
        new Map([[machine.id, ports]]),
      );

  async function launchUsed(text: string, instances: number): Promise<void> {
    await launch(text, instances);
    await begin();
    await use(80);
  }

  test.each<[string, string, () => Promise<unknown>]>([
    ['a restart', 'restart', restart],
    ['a stop', 'stop', () => cluster.write(unit, routed, 'loaded')],
    ['a destroy', 'stop', () => cluster.destroy(unit)],
  ])('the only copy waits for its port before %s', async (_, job, order) => {
    await launchUsed(routed, 1);
    await order();
    await pass(5);
    expect([isListed(), jobs()]).toEqual([false, []]);
    await use(81);
    await pass(0.5);
    expect(jobs()).toEqual([`${job} ${unit}`]);
  });

  test.each([
    ['another copy serves', routed, 2, 30],
    ['requests are held', routed, 1, 10],
    ['requests are held, and DrainSec= is written', `${routed}DrainSec=20s\n`, 1, 20],
  ])('the wait for a request that never ends if %s', async (_, text, instances, seconds) => {
    await launchUsed(text, instances);
    expect(await secondsOut(() => restart().then(() => pass(10)))).toBe(seconds);
  });

  test('a copy without a name waits, also with a route that it got while it ran', async () => {
    await launchUsed(named.replace('80', '90'), 1);
    await begin({ 'No_Name.service': routed.replace(/Route=.*\n/, '') });
    await begin({ 'No_Name.service': routed });
    await pass(5);
    await cluster.destroy('No_Name.service');
    await pass(20);
    expect(jobs()).toEqual([]);
    await use();
    await pass(0.5);
    expect(jobs()).toEqual(['stop No_Name.service']);
  });

  test('a read that fails lets no copy go, and nothing is read after the wait', async () => {
    await launch(routed, 1);
    await begin();
    let [isAway, reads] = [true, 0];
    machine.registry.proxy.portsInUse = async () => {
      reads += 1;
      if (isAway) throw new Error('no answer');
      return new Set();
    };
    await restart();
    await pass(5);
    expect(jobs()).toEqual([]);
    isAway = false;
    await pass(2);
    reads = 0;
    await pass(10);
    expect([jobs(), reads]).toEqual([[`restart ${unit}`], 0]);
  });

  test('a file that needs no restart does not interrupt the wait before a reboot', async () => {
    await launchUsed(routed, 1);
    machine.agent?.leaving.mayGoDown();
    await pass(1);
    const listed = new Set<boolean>();
    cluster.machine(other).registry.addresses.onChange(() => void listed.add(isListed()));
    await cluster.write(unit, `${routed}Route=www.test\n`);
    await pass(2);
    expect([[...listed], jobs()]).toEqual([[false], []]);
  });

  test('a reboot waits for the only copy', async () => {
    await launchUsed(routed, 1);
    machine.agent?.leaving.mayGoDown();
    await pass(8);
    expect([isListed(), machine.agent?.leaving.mayGoDown()]).toEqual([false, false]);
    await use();
    await pass(0.5);
    expect(machine.agent?.leaving.mayGoDown()).toBe(true);
  });
});

describe('with a check', () => {
  const checked = (health: string): string =>
    `${named.replace('[X-', `Environment=HEALTH=${health}\n[X-`)}Check=/up\n`;

  /** Returns the copies to which `web.muster` leads. */
  function inName(): string[] {
    const { records } = cluster.machine(other).registry.addresses.snapshot();
    return buildHostNameTable(records.values())
      .filter(({ name }) => name === 'web.muster')
      .map(({ address }) => `${address.unit} ${address.machine}`);
  }

  test('a restarted copy waits for its clients, and returns only when it passes', async () => {
    await launch(checked('after-5'));
    await begin();
    const both = inName();
    await restart();
    await pass(4);
    expect([inName(), jobs()]).toEqual([both.slice(1), []]);
    await pass(4);
    expect([inName(), jobs()]).toEqual([both.slice(1), [`restart ${unit}`]]);
    await pass(4);
    expect(inName()).toEqual(both);
  });

  test.each([
    ['pending', 'after-25', 'passes'],
    ['unhealthy', 'after-0', 'fails'],
  ] as const)(
    'a copy that is %s is out of the name, and does not wait',
    async (_, health, answer) => {
      await launch(checked('after-0'));
      const both = inName();
      if (answer === 'fails') machine.prober.set(unit, answer);
      else await cluster.write(unit, checked(health));
      await pass(answer === 'fails' ? 4 : 6);
      expect(inName()).toEqual(both.slice(1));
      await begin();
      await restart();
      expect(jobs()).toEqual([`restart ${unit}`]);
    },
  );

  test('all copies stay in the name if none is up', async () => {
    await launch(checked('after-0'));
    const both = inName();
    for (const { prober } of cluster.machines)
      for (const name of [unit, 'web@2.service']) prober.set(name, 'fails');
    await pass(10);
    expect([isListed(), inName()]).toEqual([false, both]);
  });

  test('the old copy of a move keeps its clients until the new one passes', async () => {
    await launch(checked('after-8'), 1);
    const old = inName();
    await drain();
    await pass(7);
    expect([inName(), (await cluster.where(unit)).length]).toEqual([old, 2]);
    await pass(4);
    expect(inName()).toHaveLength(1);
    expect(inName()).not.toEqual(old);
    expect(await machine.up()).toEqual([unit]);
  });

  test('a run that the leader names is restarted once', async () => {
    await launch(`${checked('after-0')}CheckRestartSec=5s\n`);
    await begin();
    machine.prober.setForRun(unit, 'hangs');
    await pass(120);
    expect([isListed(), jobs()]).toEqual([true, [`restart ${unit}`]]);
  });
});

describe('before a reboot', () => {
  test('the copies leave their names, and return if the machine stays up', async () => {
    await launch(draining);
    await begin();
    expect(machine.agent?.leaving.mayGoDown()).toBe(false);
    await pass(5);
    expect([isListed(), machine.agent?.leaving.mayGoDown()]).toEqual([false, false]);
    await pass(2);
    expect(machine.agent?.leaving.mayGoDown()).toBe(true);
    await pass(60);
    expect([isListed(), machine.agent?.leaving.mayGoDown()]).toEqual([false, true]);
    machine.agent?.leaving.staysUp();
    await pass(2);
    expect([isListed(), jobs()]).toEqual([true, []]);
  });

  test('the only copy that is up stays in its name, and does not wait', async () => {
    await launch(draining, 1);
    machine.agent?.leaving.mayGoDown();
    await pass(0.5);
    expect([isListed(), machine.agent?.leaving.mayGoDown()]).toEqual([true, true]);
  });

  test('a machine whose systemd does not answer goes down all the same', async () => {
    await launch(draining);
    machine.systemd.outage(true);
    expect(machine.agent?.leaving.mayGoDown()).toBe(false);
    await pass(11);
    expect(machine.agent?.leaving.mayGoDown()).toBe(true);
    machine.systemd.outage(false);
  });
});
