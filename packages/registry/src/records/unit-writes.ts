import type {
  StickyPinWrite,
  MachineLossWrite,
  UnitWrite,
} from '@muster/core/interfaces/unit-registry';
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
  { name, expect, set, destroyedBy }: UnitWrite,
): ConditionalWrite {
  const write = recordWrite(keys.unit(name), expect, set, (unit, nonce) =>
    encodeUnit(unit, nonce, name),
  );
  if (set !== null) return { ...write, ops: [put(keys.file(set.hash), set.file), ...write.ops] };
  if (destroyedBy === undefined) return write;
  return { ...write, audit: [{ type: 'destroyed', unit: name, origin: destroyedBy }] };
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
