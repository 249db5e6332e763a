import type { AlertState } from '@muster/core/model/notify';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { openRegistryOn } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import type { Store } from '@muster/registry/store/store';
import { silentLog } from '../../registry/src/fake-registry.ts';
import { runAlertLoop } from './reporter.ts';
import { formatAlertBody } from './sender.ts';
import { groupProblemsBySubject } from './subjects.ts';

jest.setTimeout(60_000);

const settings = {
  hasWebhook: true,
  unit: null,
  hasHeartbeat: true,
  format: 'json',
  afterMs: 60_000,
  origin: { by: 'test' },
};

type Problems = Parameters<typeof groupProblemsBySubject>[0];

/** Runs one leader after the other on a store in memory. The test says which units have failed. */
class Leaders {
  readonly clock = new VirtualClock({ turns: 1 });
  readonly store = new MemoryStore();
  readonly calls: (AlertState & { at: number })[] = [];
  beats = 0;
  looks = 0;
  failure: string | null = null;
  retryAfterMs = 0;
  isPartial = false;
  isRebooting = false;
  /** A step is the moment before or after a write or a call. */
  steps = 0;
  killAt = 0;
  #problems: Problems = [];
  #stop = new AbortController();
  readonly #registries: Registry[] = [];

  async open(isOn = true): Promise<this> {
    opened.push(this);
    void this.#lead();
    await this.pass(1);
    if (isOn) this.store.put('/muster/notify', JSON.stringify(settings));
    return this;
  }

  /** Returns the changes as a receiver sees them that skips the ids it knows. */
  get changes(): string[] {
    const all = this.calls.flatMap(({ unsent }) => unsent);
    const distinct = new Set(all.map(({ id, state, title }) => `${id}=${state} ${title}`));
    return [...distinct].map((line) => line.replace(/.*=/, ''));
  }

  pass(seconds: number): Promise<void> {
    return this.clock.advance(seconds * 1000);
  }

  fail(names: readonly string[], seconds: number, code = 'unit-failed'): Promise<void> {
    const problems = names.map((title) => ({
      code,
      key: `${code} ${title}`,
      title,
      why: '',
      remedy: 'Repair it.',
      units: [`${title}.service`],
      machines: ['m'],
    }));
    return this.#observeFor(problems, seconds);
  }

  loseMachine(title: string, units: readonly string[], seconds: number): Promise<void> {
    const problem = { code: 'machine-absent', key: 'machine-absent m', why: '', machines: ['m'] };
    return this.#observeFor([{ ...problem, title, units, remedy: 'Start it.' }], seconds);
  }

  #observeFor(problems: Problems, seconds: number): Promise<void> {
    this.#problems = problems;
    this.store.put('/muster/last-cordon', `${this.clock.now()}`);
    return this.pass(seconds);
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#registries.map((registry) => registry.close()));
  }

  #step(machine: string): void {
    if (++this.steps !== this.killAt) return;
    this.store.outage(true, machine);
    this.#stop.abort();
    this.store.expireLease(machine);
    void this.#lead();
  }

  async #lead(): Promise<void> {
    this.#stop = new AbortController();
    const [{ signal }, machine] = [this.#stop, `m${this.#registries.length}`];
    const parts = { clock: this.clock, log: silentLog() };
    const store = this.store.connect(machine);
    const txn: Store['txn'] = (request) => {
      if (!JSON.stringify(request).includes('/muster/notified')) return store.txn(request);
      this.#step(machine);
      return store.txn(request).finally(() => this.#step(machine));
    };
    const registry = openRegistryOn(
      { ...store, txn },
      { ...parts, prefix: '/muster', machineId: machine, knownStore: new MemoryIdentityStore() },
    );
    this.#registries.push(registry);
    const view = await registry.units.cluster();
    const leadership = await registry
      .campaign({ machine, apiUrl: null, ttlSeconds: 60 })
      .lead(signal);
    if (leadership === null) return;
    await view.atLeast(leadership.fence, 60_000);
    const observe = async () => {
      this.looks += 1;
      const subjects = groupProblemsBySubject(this.#problems, new Map(), () => this.isRebooting);
      return { subjects, isPartial: this.isPartial };
    };
    const send = async (record: AlertState) => {
      this.#step(machine);
      if (!signal.aborted) this.calls.push({ ...record, at: this.clock.monotonic() });
      await this.clock.sleep(8000, signal);
      this.#step(machine);
      return { sent: record, failure: this.failure, retryAfterMs: this.retryAfterMs };
    };
    const beat = async () => {
      this.beats += 1;
      return null;
    };
    await runAlertLoop({ ...parts, view, leadership, observe, sender: { send, beat } }, signal);
  }
}

const opened: Leaders[] = [];
afterEach(() => Promise.all(opened.splice(0).map((each) => each.close())));

const many = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, i) => `${prefix}${i}`);
const pausesOf = ({ calls }: Leaders): number[] =>
  calls.slice(1).map(({ at }, i) => (at - (calls[i]?.at ?? 0)) / 1000);

test('every beginning and end arrives in order, wherever the leader is killed', async () => {
  let steps = 0;
  for (let killAt = 0; killAt <= steps; killAt += 1) {
    const c = await new Leaders().open();
    c.killAt = killAt;
    await c.fail(['a'], 5);
    await c.fail(['a', 'b'], 150);
    await c.fail(['b'], 270);
    await c.fail(['a'], 330);
    expect([killAt, ...c.changes]).toEqual([
      killAt,
      'began a',
      'began b',
      'ended a',
      'began a',
      'ended b',
    ]);
    expect(JSON.parse(c.store.value('/muster/notified') ?? '').unsent).toEqual([]);
    steps ||= c.steps;
  }
  expect(steps).toBeGreaterThan(20);
}, 120_000);

test('a unit that fails every 30 s gives one beginning, whatever its symptom is', async () => {
  const c = await new Leaders().open();
  for (let round = 0; round < 30; round += 1) {
    await c.fail(['a'], 10, ['unit-failed', 'unit-restarting', 'job-failed'][round % 3]);
    await c.fail([], 20);
  }
  expect(c.changes).toEqual(['began a']);
});

test('a machine that is reported is reported again when a service goes down with it', async () => {
  const c = await new Leaders().open();
  await c.loseMachine('m is down', [], 90);
  await c.fail([], 100);
  await c.loseMachine('db is down because of m', ['db.service'], 45);
  expect(c.changes).toEqual(['began m is down']);

  await c.pass(300);
  await c.loseMachine('the server m is down', [], 300);
  await c.fail([], 200);
  expect(c.changes).toEqual([
    'began m is down',
    'began db is down because of m',
    'ended db is down because of m',
  ]);
});

test('a machine is not reported again while its services are restored one by one', async () => {
  const c = await new Leaders().open();
  await c.loseMachine('a and b are down', ['a.service', 'b.service'], 300);
  await c.loseMachine('b is down', ['b.service'], 300);
  expect(c.changes).toEqual(['began a and b are down']);

  await c.loseMachine('c is down', ['c.service'], 300);
  expect(c.changes).toEqual(['began a and b are down', 'began c is down']);
});

test('a unit that first only waits for its move is reported once it is down', async () => {
  const c = await new Leaders().open();
  await c.loseMachine('m is down', [], 300);
  await c.loseMachine('m is down', ['web.service'], 10);
  await c.loseMachine('web is down', ['web.service'], 300);
  expect(c.changes).toEqual(['began m is down', 'began web is down']);
});

test('1,000 instances that fail in different ways give one change', async () => {
  const c = await new Leaders().open();
  await c.fail(many('web@', 1000), 120);
  expect(c.calls).toMatchObject([{ unsent: [{ key: 'unit/web@.service' }] }]);
});

test('short problems that are far apart, and those of a planned reboot, are not reported', async () => {
  const c = await new Leaders().open();
  for (let round = 0; round < 3; round += 1) {
    await c.fail(['a'], 45);
    await c.fail([], 140);
  }
  c.isRebooting = true;
  await c.fail(['a'], 300);
  expect(c.changes).toEqual([]);
});

test('no problem ends while some cannot be seen', async () => {
  const c = await new Leaders().open();
  await c.fail(['a'], 90);
  c.isPartial = true;
  await c.fail([], 300);
  expect(c.changes).toEqual(['began a']);
});

test('a receiver that works gets all of many changes, with a call each 30 s', async () => {
  const c = await new Leaders().open();
  await c.fail(many('a', 400), 300);
  expect(c.changes).toHaveLength(400);
  expect(new Set(pausesOf(c))).toEqual(new Set([30]));
  expect(c.calls.filter(({ dropped }) => dropped > 0)).toEqual([]);
});

test('a broken receiver is tried for ever, and stops the heartbeat until it works', async () => {
  const c = await new Leaders().open();
  c.failure = 'status 500';
  await c.fail(many('a-unit-with-a-long-name-', 230), 1200);
  expect(pausesOf(c)).toEqual([30, 60, 120, 240, 300, 300]);
  expect(c.beats).toBe(7);
  c.failure = null;
  await c.pass(900);
  expect(c.calls.slice(7)).toMatchObject([{ dropped: 30, unsent: { length: 200 } }]);
  expect(c.beats).toBeGreaterThan(15);
  for (const call of c.calls) expect(formatAlertBody('c', call, 'text').length).toBeLessThan(4096);
});

test('a receiver that asks for a pause is not called before its end', async () => {
  const c = await new Leaders().open();
  [c.failure, c.retryAfterMs] = ['status 429', 400_000];
  await c.fail(['a'], 600);
  expect(pausesOf(c)).toEqual([410]);
});

test('nothing is looked at while notifications are off, and nothing is written at rest', async () => {
  const [off, on] = [await new Leaders().open(false), await new Leaders().open()];
  await off.fail(['a'], 300);
  expect(off).toMatchObject({ looks: 0, beats: 0, steps: 0 });
  await on.pass(290);
  expect(on).toMatchObject({ looks: 5, beats: 5, steps: 0 });
});
