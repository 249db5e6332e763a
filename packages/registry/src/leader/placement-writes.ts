import type { RemovalAuditEntry } from '@muster/core/interfaces/history';
import type { UnitAddressesWrite, PlacementChange } from '@muster/core/interfaces/leadership';
import type { Revision } from '@muster/core/model/unit';
import { encodeAssignment, encodePlacement } from '../records/codec.ts';
import { etcdTxnLimits, unconditionalWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeAddress, putOrRemovePin } from '../records/discovery-codec.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { encodeRuns } from '../records/run-codec.ts';
import { newNonce } from '../store/nonce.ts';
import { inChunks, put, remove } from '../store/store.ts';
import type { Delete, Put } from '../store/store.ts';
import { chunksFittingTxn } from '../records/txn-chunks.ts';
import { expectedBy } from '../records/unit-writes.ts';

export function placementWrite(
  { keys, fence }: { readonly keys: EtcdKeyBuilder; readonly fence: Revision },
  change: PlacementChange,
  at: number,
): ConditionalWrite {
  const placement = withTimes(change.placement, at);
  const { unit, pin, pinRevision, runs, whileChange } = change;
  // The nonce begins with the fence, so that the history shows which leader wrote the record.
  const nonce = `${fence}.${newNonce()}`;
  const key = keys.placement(unit);
  const ops: (Put | Delete)[] = [
    // A sticky unit's pin comes first, so that no part of a split write assigns it without one.
    ...(pin === undefined ? [] : [putOrRemovePin(keys.home(unit), pin, nonce)]),
    ...(runs === undefined ? [] : [put(keys.runs(unit), encodeRuns(runs, nonce))]),
    ...change.assign.map((assignment): Put => {
      const value = encodeAssignment({ ...assignment, at }, nonce);
      return put(keys.assignment(assignment.machine, unit), value);
    }),
    ...change.withdraw.map(({ machine }) => remove(keys.assignment(machine, unit))),
    placement === null ? remove(key) : put(key, encodePlacement(placement, nonce)),
  ];
  const expect = new Map([
    [keys.unit(unit), change.unitRevision],
    [key, change.placementRevision],
    ...(change.whileAbsent ?? []).map((machine): [string, number] => [keys.machine(machine), 0]),
    ...[...(change.whileShutDown ?? [])].map(([machine, revision]): [string, number] => {
      return [keys.loss(machine), revision];
    }),
    ...(change.lastCordon === undefined ? [] : [[keys.lastCordon, change.lastCordon] as const]),
    ...expectedBy(keys, change.guard),
  ]);
  if (pin !== undefined || pinRevision !== undefined) {
    expect.set(keys.home(unit), pinRevision ?? 0);
  }
  if (runs !== undefined) expect.set(keys.runs(unit), runs.modRevision);
  if (whileChange !== undefined) expect.set(keys.change(whileChange.name), whileChange.modRevision);
  const whole = { expect, ops, nonce };
  if (change.withdraw.length === 0) return whole;
  const audit = change.withdraw.map((withdrawal): RemovalAuditEntry => {
    return { type: 'withdrawn', unit, ...withdrawal, at, fence };
  });
  return { ...whole, audit };
}

function withTimes(
  placement: PlacementChange['placement'],
  at: number,
): PlacementChange['placement'] {
  if (placement?.left === undefined) return placement;
  return { ...placement, left: placement.left.map((each) => ({ at: Math.floor(at), ...each })) };
}

/** Returns the number of operations or of compares (with the fence), whichever is larger. */
export function txnOpCount({ expect, ops, audit }: ConditionalWrite): number {
  return Math.max(ops.length + (audit === undefined ? 0 : 1), expect.size + 1);
}

/**
 * Splits a change into parts that each fit into one transaction. Each part has the audit entries
 * for what it removes.
 */
export function splitLargeWrite(
  keys: EtcdKeyBuilder,
  { expect, ops, nonce, audit = [] }: ConditionalWrite,
): ConditionalWrite[] {
  // Besides its machines, each part compares the leader, the unit, the placement, the pin, the
  // runs, the rolling update, the last cordon and two keys for each copy of a guard.
  const states = [...expect.keys()].filter((key) => keys.path(key).type === 'state');
  const size = etcdTxnLimits.maxOps - 7 - 2 * states.length;
  return inChunks(ops, size).map((some) => {
    const removed = new Set(some.flatMap(({ type, key }) => (type === 'delete' ? [key] : [])));
    const ownAudit = audit.filter((entry) => {
      return entry.type === 'withdrawn' && removed.has(keys.assignment(entry.machine, entry.unit));
    });
    const others = ops.filter((op) => !some.includes(op));
    const part = { expect: expectedWithout(keys, expect, others), ops: some, nonce };
    return ownAudit.length === 0 ? part : { ...part, audit: ownAudit };
  });
}

/**
 * Omits the compares for machines that only other parts change. All of them together may exceed the
 * limit of a transaction.
 */
function expectedWithout(
  keys: EtcdKeyBuilder,
  all: ConditionalWrite['expect'],
  others: ConditionalWrite['ops'],
): ConditionalWrite['expect'] {
  const expected = new Map(all);
  for (const { key } of others) {
    const path = keys.path(key);
    if (path.type !== 'assignment') continue;
    expected.delete(keys.machine(path.machine));
    expected.delete(keys.state(path.machine, path.unit));
  }
  return expected;
}

/** Returns the writes for a unit's addresses. Removals come last, so its name always resolves. */
export function unitAddressWrites(
  keys: EtcdKeyBuilder,
  change: UnitAddressesWrite,
): ConditionalWrite[] {
  const keyOn = (machine: string): string => keys.address(change.unit, machine);
  const puts = change.put.map((address) => put(keyOn(address.machine), encodeAddress(address)));
  const ops = [...puts, ...change.remove.map(keyOn).map(remove)];
  return chunksFittingTxn(ops, etcdTxnLimits.maxOps / 2).map(unconditionalWrite);
}
