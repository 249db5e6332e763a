import type { PlacementChange } from '@muster/core/interfaces/leadership';
import * as fc from 'fast-check';
import { orderChangesForCommit } from './write-order.ts';

type Kind = 'new' | 'failover' | 'withdrawal' | 'update';

function change(kind: Kind, machine: string, number: number): PlacementChange {
  const unit = `${kind}-${number}.service`;
  const content = { hash: '', desiredState: 'launched', restarts: 0, incarnation: 1 } as const;
  const holder = { unit, machine, role: 'holder', reason: '', ...content } as const;
  const released = { ...holder, machine: 'lost', role: 'released' } as const;
  return {
    unit,
    unitRevision: 1,
    placementRevision: 0,
    placement: null,
    assign: kind === 'failover' ? [released, holder] : [holder],
    withdraw: kind === 'withdrawal' ? [{ machine: 'present', reason: '' }] : [],
    ...(kind === 'failover' ? { whileAbsent: ['lost'] } : {}),
    ...(kind === 'update' ? {} : { lastCordon: 0 }),
  };
}

const machineOf = ({ assign }: PlacementChange): string | undefined => assign.at(-1)?.machine;

test.each(['new', 'failover'] as const)('%s: machines get 16 units each in turn', (kind) => {
  const changes = Array.from({ length: 40 }, (_, i) => change(kind, i % 2 === 0 ? 'a' : 'b', i));
  expect(orderChangesForCommit(changes).map(machineOf).join('')).toBe(
    `${'a'.repeat(16)}${'b'.repeat(16)}aaaabbbb`,
  );
});

test('each machine keeps its changes in order, and nothing overtakes a withdrawal or an update', async () => {
  const machines = ['a', 'b', 'c'];
  const kinds = fc.constantFrom<Kind>('new', 'new', 'new', 'failover', 'withdrawal', 'update');
  const plans = fc.array(fc.tuple(kinds, fc.constantFrom(...machines)), { minLength: 40 });
  const property = fc.property(plans, (plan) => {
    const changes = plan.map(([kind, machine], i) => change(kind, machine, i));
    for (const machine of machines) {
      const concerns = (each: PlacementChange): boolean =>
        machineOf(each) === machine || /^(?:withdrawal|update)/.test(each.unit);
      expect(orderChangesForCommit(changes).filter(concerns)).toEqual(changes.filter(concerns));
    }
  });
  await fc.assert(property);
});

test('neighbours that go to the same machine stay together', async () => {
  const plans = fc.array(fc.constantFrom('a', 'b'), { minLength: 80 });
  const property = fc.property(plans, (machines) => {
    const changes = machines.map((machine, i) => change('new', machine, i));
    const ordered = orderChangesForCommit(changes);
    const separated = changes.filter(
      (each, i) =>
        machines[i] === machines[i + 1] && ordered[ordered.indexOf(each) + 1] !== changes[i + 1],
    );
    expect(separated).toEqual([]);
  });
  await fc.assert(property);
});

test('new units do not join the groups of a failover', () => {
  const changes = Array.from({ length: 40 }, (_, i) =>
    change(i < 4 ? 'failover' : 'new', i % 2 === 0 ? 'a' : 'b', i),
  );
  expect(new Set(orderChangesForCommit(changes).slice(0, 4))).toEqual(new Set(changes.slice(0, 4)));
});

test('a failover goes before destroyed units, except those on the machines that it uses', () => {
  const destroyed = Array.from({ length: 40 }, (_, i) => ({
    ...change('update', '', i),
    unitRevision: 0,
    assign: [],
    withdraw: [{ machine: `m${i}`, reason: '' }],
  }));
  const [failover, launch] = [change('failover', 'm39', 40), change('new', 'm0', 41)];
  expect(orderChangesForCommit([...destroyed, failover, launch])).toEqual([
    destroyed[39],
    failover,
    ...destroyed.slice(0, 39),
    launch,
  ]);
});
