import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { encodeUnit } from '../records/codec.ts';
import { encodeEncryption } from '../records/encryption-codec.ts';
import type { EtcdKeyBuilder, ParsedKey } from '../records/keys.ts';
import { newNonce } from '../store/nonce.ts';
import { put, remove } from '../store/store.ts';

/** These kinds of records lead to production's machines and people, or describe work under way there. */
const productionKinds: ReadonlySet<ParsedKey['type']> = new Set([
  'address',
  'assignment',
  'brake',
  'dataOperation',
  'holder',
  'keepers',
  'loss',
  'lostTerm',
  'maintenance',
  'moves',
  'notified',
  'notify',
  'packages',
  'placement',
  'reachability',
  'rebalance',
  'release',
  'serverTurn',
  'settings',
  'updates',
] as const);

/**
 * Returns the writes that turn restored data into a trial with these units. Pins stay, so that
 * sticky units wait for their data. Timers are stopped, because their jobs may write to
 * production's storage.
 */
export function trialWrites(
  keys: EtcdKeyBuilder,
  storedKeys: readonly string[],
  snapshot: ClusterSnapshot,
  names: ReadonlySet<string>,
) {
  const units = [...snapshot.units.values()].filter(({ name }) => names.has(name));
  const projects = new Set(units.map(({ project }) => project?.name));
  const updated = new Set(units.map(({ name }) => templateOf(name) ?? name));
  const stays = (path: ParsedKey): boolean => {
    if (path.type === 'unit' || path.type === 'timer') return names.has(path.unit);
    if (path.type === 'project' || path.type === 'revision') return projects.has(path.project);
    if (path.type === 'change') return updated.has(path.name);
    return !productionKinds.has(path.type);
  };
  const stops = units
    .filter(({ name, desiredState }) => name.endsWith('.timer') && desiredState === 'launched')
    .map((timer) => {
      const file = snapshot.files.get(timer.hash) ?? '';
      const stopped = encodeUnit(
        { ...timer, file, desiredState: 'loaded' },
        newNonce(),
        timer.name,
      );
      return put(keys.unit(timer.name), stopped);
    });
  // The trial encrypts like production, but must not call production's machines.
  const encryption = snapshot.encryption && { ...snapshot.encryption, peers: [] };
  return [
    ...storedKeys.filter((key) => !stays(keys.path(key))).map((key) => remove(key)),
    ...stops,
    ...(encryption ? [put(keys.encryption, encodeEncryption(encryption, newNonce()))] : []),
  ];
}
