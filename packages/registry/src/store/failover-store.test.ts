import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryStore } from '../memory/memory-store.ts';
import { FailoverStore } from './failover-store.ts';
import type { MemberConnection } from './member-choice.ts';
import { get, MemberUnavailableError, singleKeyRange } from './store.ts';
import type { Store } from './store.ts';

type Health = 'well' | 'silent' | 'refusing' | 'denying';
type Name = 'a' | 'b' | 'c';

const never = new AbortController().signal;
const key = '/key';

let clock: VirtualClock;
let memory: Store;
let health: Record<Name, Health>;
let answerMs: Record<Name, number>;
/** The members that have got a call or a watch, in order. Probes are written in capitals. */
let asked: string[];
let store: FailoverStore<MemberConnection>;

function member(name: Name): MemberConnection {
  const answer = async <T>(act: () => Promise<T>, isProbe = false): Promise<T> => {
    asked.push(isProbe ? name.toUpperCase() : name);
    const now = health[name];
    await clock.sleep(now === 'silent' ? 2_000 : answerMs[name], never);
    if (now === 'well') return act();
    throw now === 'denying'
      ? new StoreUnavailableError('denied')
      : new MemberUnavailableError(name);
  };
  return {
    ...memory,
    endpoint: name,
    txn: (txn) => answer(() => memory.txn(txn), JSON.stringify(txn).includes('/probe')),
    watch: (ranges, listener) => {
      let isClosed = false;
      let inner: ReturnType<Store['watch']> | null = null;
      answer(async () => (inner = isClosed ? null : memory.watch(ranges, listener))).catch(
        (error: Error) => isClosed || listener.failed(error),
      );
      const close = (): void => {
        isClosed = true;
        inner?.close();
      };
      return { close, pause: () => undefined, resume: () => undefined };
    },
  };
}

function open({ hasOwn }: { hasOwn: boolean }): void {
  const all = (['a', 'b', 'c'] as const).map(member);
  store = new FailoverStore({ all, own: hasOwn ? all[0] : undefined, clock, probeKey: '/probe' });
}

/** Reads a key. @returns the virtual ms until the answer, or the error */
async function read(): Promise<unknown> {
  const began = clock.monotonic();
  const outcome = store.txn({ success: [get(singleKeyRange(key))] }).then(
    () => clock.monotonic() - began,
    (error: unknown) => error,
  );
  await clock.advance(10_000);
  return outcome;
}

function watch(): string[] {
  const seen: string[] = [];
  store.watch([{ range: singleKeyRange(key), from: 1 }], {
    opened: () => seen.push('opened'),
    events: () => undefined,
    failed: (error) => seen.push(error.constructor.name),
  });
  return seen;
}

beforeEach(() => {
  clock = new VirtualClock();
  memory = new MemoryStore({ clock }).connect('m');
  health = { a: 'well', b: 'well', c: 'well' };
  answerMs = { a: 1, b: 2, c: 3 };
  asked = [];
  open({ hasOwn: false });
});
afterEach(() => store.close());

test('while a member answers, no other one is asked', async () => {
  for (let i = 0; i < 3; i += 1) expect(await read()).toBe(1);
  expect(asked).toEqual(['a', 'a', 'a']);
});

test.each([
  ['silent', 754],
  ['refusing', 255],
] as const)('a member that is %s delays one call, and is not asked again', async (how, ms) => {
  health.a = how;
  expect(await read()).toBe(ms);
  asked = [];
  for (let i = 0; i < 3; i += 1) expect(await read()).toBe(2);
  expect(asked).toEqual(['b', 'b', 'b']);
});

test('two silent members cost no more than one', async () => {
  health = { a: 'silent', b: 'silent', c: 'well' };
  expect(await read()).toBe(756);
});

test('a call outlasts an election, and stays with a member that survives it', async () => {
  health = { a: 'refusing', b: 'refusing', c: 'silent' };
  clock.after(3_000, () => (health = { a: 'well', b: 'well', c: 'silent' }));
  expect(await read()).toBeGreaterThan(3_000);
  expect(asked.filter((name) => name === name.toLowerCase())).toEqual(['a', 'a']);
});

test('in an outage calls fail, and afterwards any member will do', async () => {
  health = { a: 'refusing', b: 'refusing', c: 'refusing' };
  expect(await read()).toBeInstanceOf(MemberUnavailableError);
  const failed = jest.fn();
  void store.txn({ success: [] }).catch(failed);
  await clock.advance(1);
  expect(failed).toHaveBeenCalled();
  health.c = 'well';
  await clock.advance(1_000);
  expect(await read()).toBe(3);
});

test('a refusal is not repeated', async () => {
  health.a = 'denying';
  expect(await read()).toMatchObject({ message: 'denied' });
  expect(asked).toEqual(['a']);
});

test('a slow member is kept if the others are hardly faster', async () => {
  answerMs = { a: 900, b: 700, c: 700 };
  for (let i = 0; i < 3; i += 1) expect(await read()).toBe(900);
});

test('calls that are slow wherever they go are answered, and soon stay with one member', async () => {
  // The call delays the probe on its connection, so the idle members always seem faster.
  const busy = new Set<string>();
  const all = (['a', 'b', 'c'] as const).map((name): MemberConnection => ({
    ...memory,
    endpoint: name,
    txn: async (txn) => {
      const isProbe = JSON.stringify(txn).includes('/probe');
      if (!isProbe) asked.push(name);
      if (!isProbe) busy.add(name);
      await clock.sleep(isProbe ? (busy.has(name) ? 1_000 : 1) : 1_500, never);
      if (!isProbe) busy.delete(name);
      return memory.txn(txn);
    },
  }));
  store = new FailoverStore({ all, clock, probeKey: '/probe' });
  expect(await read()).toEqual(expect.any(Number));
  asked = [];
  for (let i = 0; i < 10; i += 1) expect(await read()).toBe(1_500);
  expect(new Set(asked).size).toBe(1);
});

test('a server does not return to its own member while that is slow', async () => {
  open({ hasOwn: true });
  answerMs.a = 1_000;
  await read();
  for (let i = 0; i < 6; i += 1) expect(await read()).toBe(2);
});

test('a server returns to its own member when that is well', async () => {
  open({ hasOwn: true });
  health.a = 'silent';
  await read();
  const seen = watch();
  expect(await read()).toBe(2);
  expect(seen).toEqual(['opened']);
  health.a = 'well';
  await clock.advance(10_000);
  expect(await read()).toBe(1);
  expect(seen).toEqual(['opened', 'MemberUnavailableError']);
});

test.each(['silent', 'refusing'] as const)('a watch opens beside a %s member', async (how) => {
  health.a = how;
  const seen = watch();
  await clock.advance(1_000);
  expect(seen).toEqual(['opened']);
});

test('an open watch fails once when a call finds its member dead', async () => {
  const seen = watch();
  await clock.advance(10);
  health.a = 'silent';
  await read();
  expect(seen).toEqual(['opened', 'MemberUnavailableError']);
});

test('a closed store asks no member any more, and its calls end', async () => {
  health = { a: 'refusing', b: 'refusing', c: 'refusing' };
  clock.after(1_000, () => void store.close().then(() => (asked = [])));
  expect(await read()).toBeInstanceOf(MemberUnavailableError);
  expect(asked).toEqual([]);
});
