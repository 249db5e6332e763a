import type { RestoreRegistry, UnitWriteResult } from '@muster/core/interfaces/unit-registry';
import { keptCopiesOf } from '@muster/core/status/kept-copies';
import { recordWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeRestore, keptCopyReleaseWrite } from '../records/restore-codec.ts';
import type { SharedClusterView } from '../view/cluster-view.ts';
import type { RestoreHoldGuard } from '../view/hold-guard.ts';
import type { StoreContext } from '../view/store-context.ts';

interface Writes {
  readonly one: (change: ConditionalWrite) => Promise<UnitWriteResult>;
  /** Throws if the store was replaced. */
  readonly plain: (changes: readonly ConditionalWrite[]) => Promise<unknown>;
}

export function createRestoreRegistry(
  { identity, keys, view }: StoreContext & { readonly view: SharedClusterView },
  hold: RestoreHoldGuard,
  writes: Writes,
): RestoreRegistry {
  return {
    write: async (restore) =>
      writes.one(recordWrite(keys.restore, restore.modRevision, restore, encodeRestore)),
    assertNotHeld: async () => {
      await hold.compare();
    },
    kept: async (names) => {
      const isRestored = await hold.isRestored();
      const { acceptedAt, keepsNoUnits } = identity.acceptance();
      const keepsUnits = acceptedAt !== undefined && keepsNoUnits !== true;
      if (!isRestored && !keepsUnits && !view.isLoaded()) return new Map();
      const snapshot = (await view.open()).snapshot();
      const all = names.map((name) => [name, keptCopiesOf(snapshot, name)] as const);
      return new Map(all.filter(([, copies]) => copies.length > 0));
    },
    releaseKept: async (releases) => {
      await writes.plain(releases.map((each) => keptCopyReleaseWrite(keys, each)));
    },
  };
}
