import type {
  StickyPinWrite,
  MachineLossWrite,
  UnitWrite,
} from '@muster/core/interfaces/unit-registry';
import type { StopGuard } from '@muster/core/model/stop-guard';
import { newNonce } from '../store/nonce.ts';
import { put } from '../store/store.ts';
import { encodeLoss, encodeUnit } from './codec.ts';
import { recordWrite } from './conditional-writes.ts';
import type { ConditionalWrite } from './conditional-writes.ts';
import { putOrRemovePin } from './discovery-codec.ts';
import type { EtcdKeyBuilder } from './keys.ts';

/** Writes a unit together with its file, or destroys it. */
export function unitRecordWrite(
  keys: EtcdKeyBuilder,
  { name, expect, set, destroyedBy, guard }: UnitWrite,
): ConditionalWrite {
  const write = recordWrite(keys.unit(name), expect, set, (unit, nonce) =>
    encodeUnit(unit, nonce, name),
  );
  if (set !== null) return { ...write, ops: [put(keys.file(set.hash), set.file), ...write.ops] };
  const guarded = { ...write, expect: new Map([...write.expect, ...expectedBy(keys, guard)]) };
  if (destroyedBy === undefined) return guarded;
  return { ...guarded, audit: [{ type: 'destroyed', unit: name, origin: destroyedBy }] };
}

/** Returns the entries of `ConditionalWrite.expect` for a guard. */
export function expectedBy(keys: EtcdKeyBuilder, guard?: StopGuard): [string, number][] {
  if (guard === undefined) return [];
  const copies = guard.copies.flatMap((copy): [string, number][] => [
    [keys.state(copy.machine, copy.unit), copy.stateRevision],
    [keys.placement(copy.unit), copy.placementRevision],
  ]);
  return [[keys.lastCordon, guard.lastCordon], ...copies];
}

/** The write fails if the machine is present: only an absent machine can be marked as lost. */
export function machineLossWrite(
  keys: EtcdKeyBuilder,
  { loss, expect }: MachineLossWrite,
): ConditionalWrite {
  const write = recordWrite(keys.loss(loss.machine), expect, loss, encodeLoss);
  return { ...write, expect: new Map([[keys.machine(loss.machine), 0], ...write.expect]) };
}

export function pinsWrite(keys: EtcdKeyBuilder, pins: readonly StickyPinWrite[]): ConditionalWrite {
  const nonce = newNonce();
  const expected = new Map<string, number>();
  for (const { unit, expect, placementRevision } of pins) {
    expected.set(keys.home(unit), expect);
    if (placementRevision !== undefined) expected.set(keys.placement(unit), placementRevision);
  }
  const ops = pins.map(({ unit, pin }) => putOrRemovePin(keys.home(unit), pin, nonce));
  return { expect: expected, ops, nonce };
}
