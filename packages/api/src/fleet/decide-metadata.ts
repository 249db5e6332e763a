import { isMetadataKey, isMetadataValue } from '@muster/protocol/schemas/metadata';
import { FleetError } from '../http/errors.ts';
import { isMachineId } from '../v1/read-request.ts';
import type { FleetMetadataPatchOp } from './read-body.ts';

/** The new values by machine and key. Null removes the key. */
type MetadataPatches = ReadonlyMap<string, ReadonlyMap<string, string | null>>;

/**
 * Combines the operations of a PATCH request. Later ones override earlier ones. If one is invalid,
 * all of them are refused.
 */
export function decideFleetMetadataPatch(ops: readonly FleetMetadataPatchOp[]): MetadataPatches {
  const patches = new Map<string, Map<string, string | null>>();
  for (const { op, path, value } of ops) {
    if (op !== 'add' && op !== 'replace' && op !== 'remove') {
      throw new FleetError(400, 'invalid op: expect add, remove, or replace');
    }
    const target = targetOf(path);
    if (target === null) throw new FleetError(400, 'machine metadata path invalid');
    if (op !== 'remove' && value === '') {
      throw new FleetError(400, 'invalid value: add and replace require a value');
    }
    if (op !== 'remove' && !isMetadataValue(value)) {
      throw new FleetError(400, 'invalid value: it must be 1 to 1024 printable characters');
    }
    const patch = patches.get(target.machine) ?? new Map<string, string | null>();
    patches.set(target.machine, patch.set(target.key, op === 'remove' ? null : value));
  }
  return patches;
}

/** Returns null for an invalid path. Metadata of an invalid id would stay in etcd for ever. */
function targetOf(path: string): { machine: string; key: string } | null {
  const [root, machine = '', metadata, key = '', ...more] = path.split('/');
  const isTarget = root === '' && metadata === 'metadata' && more.length === 0;
  return isTarget && isMachineId(machine) && isMetadataKey(key) ? { machine, key } : null;
}
