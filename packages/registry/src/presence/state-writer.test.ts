import type { StateReport } from '@muster/core/interfaces/agent-registry';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { etcdTxnLimits } from '../records/conditional-writes.ts';
import { createKeyBuilder } from '../records/keys.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { UnitStateWriter } from './state-writer.ts';
import { get, singleKeyRange, put, remove } from '../store/store.ts';
import type { Store, Txn } from '../store/store.ts';
import { report } from '../testing/fixture.ts';

const keys = createKeyBuilder('/muster');
const x = keys.state('a', 'x.service');

/**
 * What happens to the next write of states: it is delayed, or it is applied and its answer is lost.
 */
type Fate = 'held' | 'answer lost';

/**
 * Returns the writer of a registered machine, on a connection that can delay or lose one write of
 * states.
 */
async function machine(): Promise<{
  writer: UnitStateWriter;
  memory: MemoryStore;
  sent: Txn[];
  next: (nextFate: Fate) => void;
  /** Delivers the delayed writes. */
  deliver: () => Promise<void>;
}> {
  const memory = new MemoryStore();
  const store = memory.connect('a');
  const { lease } = await store.grantLease(8);
  const key = keys.machine('a');
  await store.txn({ success: [{ type: 'put', key, value: '{}', lease }] });
  let nextFate: Fate | null = null;
  const held: Txn[] = [];
  const sent: Txn[] = [];
  const txn: Store['txn'] = async (request) => {
    sent.push(request);
    if (JSON.stringify(request).length > etcdTxnLimits.maxBytes) throw new Error('too large');
    const isOfStates = request.success.some((op) => op.type !== 'get' && op.key === x);
    if (nextFate === null || !isOfStates) return store.txn(request);
    if (nextFate === 'held') held.push(request);
    else await store.txn(request);
    nextFate = null;
    throw new StoreUnavailableError('no answer');
  };
  const presence = { session: () => lease, doubt: () => undefined };
  return {
    writer: new UnitStateWriter({ store: { ...store, txn }, keys, machineId: 'a', presence }),
    memory,
    sent,
    next: (what) => {
      nextFate = what;
    },
    deliver: async () => {
      for (const request of held) await store.txn(request);
    },
  };
}

const reports = (answers: number) => new Map([['x.service', report('x.service', { answers })]]);
const gone = new Map([['x.service', null]]);
const answerOf = (memory: MemoryStore): unknown => JSON.parse(memory.value(x) ?? '{}').answers;

test('a write that arrives after a later one is refused', async () => {
  const { writer, memory, next, deliver } = await machine();
  await writer.publish(reports(1));
  next('held');
  await expect(writer.publish(reports(2))).rejects.toThrow('no answer');
  await writer.publish(reports(3));
  await deliver();
  expect(answerOf(memory)).toBe(3);
});

test('a write that arrives after its state was removed is refused', async () => {
  const { writer, memory, next, deliver } = await machine();
  next('held');
  await expect(writer.publish(reports(1))).rejects.toThrow('no answer');
  await writer.publish(gone);
  await deliver();
  expect(memory.value(x)).toBeNull();
});

test('a write that arrives after the states were listed is refused', async () => {
  const { writer, memory, next, deliver } = await machine();
  next('held');
  await expect(writer.publish(reports(1))).rejects.toThrow('no answer');
  expect(await writer.units()).toEqual([]);
  await deliver();
  expect(memory.value(x)).toBeNull();
});

test('a write whose answer was lost is found, and later writes succeed', async () => {
  const { writer, memory, next } = await machine();
  next('answer lost');
  await expect(writer.publish(reports(1))).rejects.toThrow('no answer');
  expect(await writer.units()).toEqual(['x.service']);
  await writer.publish(reports(2));
  expect(answerOf(memory)).toBe(2);
});

test('large states are written in transactions that etcd takes', async () => {
  const { writer } = await machine();
  const units = Array.from({ length: 50 }, (_, i) => `u${i}.service`);
  const problem = 'x'.repeat(45_000);
  await writer.publish(new Map(units.map((unit) => [unit, report(unit, { problem })])));
  expect(await writer.units()).toHaveLength(50);
});

test('a machine adds fewer states at a time while it has very many', async () => {
  const { writer, memory } = await machine();
  const writesFor = async (length: number, state: StateReport | null): Promise<number> => {
    const before = memory.revision;
    await writer.publish(new Map(Array.from({ length }, (_, i) => [`u${i}.service`, state])));
    return memory.revision - before;
  };
  await writer.units();
  expect(await writesFor(500, report('u.service'))).toBe(5);
  expect(await writesFor(2_000, report('u.service'))).toBe(80);
  await writer.units();
  expect(await writesFor(2_000, report('u.service'))).toBe(20);
  expect(await writesFor(100, null)).toBe(1);
  expect(await writesFor(100, report('u.service'))).toBe(4);
  expect(await writesFor(2_000, null)).toBe(20);
  expect(await writesFor(100, report('u.service'))).toBe(1);
});

test('only a new state is added to the lease', async () => {
  const { writer, sent } = await machine();
  const addedBy = async (states: Map<string, StateReport | null>): Promise<unknown> => {
    await writer.publish(states);
    return sent
      .at(-1)
      ?.success.flatMap((op) => (op.type === 'put' && !op.keepsLease ? op.key : []));
  };
  expect(await addedBy(reports(1))).toEqual([x]);
  expect(await addedBy(reports(2))).toEqual([]);
  expect(await addedBy(gone)).toEqual([]);
  expect(await addedBy(reports(3))).toEqual([x]);
  await writer.units();
  expect(await addedBy(reports(4))).toEqual([]);
});

test.each([remove(x), put(x, '{}')])(
  'after a $type by hand, the second attempt puts the state on the lease again',
  async (op) => {
    const { writer, memory } = await machine();
    const byHand = memory.connect('operator');
    await writer.publish(reports(1));
    await byHand.txn({ success: [op] });
    await expect(writer.publish(reports(2))).rejects.toThrow(StoreUnavailableError);
    await writer.publish(reports(2));
    const { gets } = await byHand.txn({ success: [get(singleKeyRange(x))] });
    expect(gets[0]?.keys).toMatchObject([{ lease: expect.any(String) }]);
    expect(answerOf(memory)).toBe(2);
  },
);
