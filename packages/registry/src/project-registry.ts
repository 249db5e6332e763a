import { allProjectLimits } from '@muster/core/confinement/project-limits';
import type { ProjectRegistry } from '@muster/core/interfaces/projects';
import type { UnitWriteResult } from '@muster/core/interfaces/unit-registry';
import type { RouteClaimWrite } from '@muster/core/model/route';
import { recordWrite } from './records/conditional-writes.ts';
import type { ConditionalWrite } from './records/conditional-writes.ts';
import { encodeAttempt, parseLimits } from './records/project-codec.ts';
import {
  projectLimitsWrite,
  activateRevisionWrite,
  expireRevisionsWrite,
  unitFileWrites,
  forgetUnitWrite,
} from './records/project-writes.ts';
import { get, singleKeyRange } from './store/store.ts';
import type { KeyRange } from './store/store.ts';
import type { SharedClusterView } from './view/cluster-view.ts';
import type { StoreContext } from './view/store-context.ts';
import { recordOrNull } from './records/kind.ts';

interface Writes {
  readonly plain: (changes: readonly ConditionalWrite[]) => Promise<readonly UnitWriteResult[]>;
  /** Makes writes that change units. These are refused during the hold after a restore. */
  readonly ofUnits: (
    changes: ConditionalWrite[],
    claim?: RouteClaimWrite,
    passesHold?: boolean,
  ) => Promise<readonly UnitWriteResult[]>;
}

export function projectRegistry(
  { identity, store, keys, view }: StoreContext & { readonly view: SharedClusterView },
  writes: Writes,
): ProjectRegistry {
  const read = async (ranges: readonly KeyRange[]) => {
    await identity.ensure();
    const { gets } = await store.txn({ success: ranges.map((range) => get(range)) });
    return gets.flatMap((page) => page.keys);
  };
  const revisionOf = ([result]: readonly UnitWriteResult[]) =>
    result?.type === 'written' ? result.revision : null;
  return {
    exists: async (name) => (await read([singleKeyRange(keys.project(name))])).length > 0,
    modRevision: async (name) => {
      const found = await read(
        [keys.project(name), keys.attempt(name), keys.limits(name), keys.lastClaim].map(
          singleKeyRange,
        ),
      );
      return Math.max(0, ...found.map(({ modRevision }) => modRevision));
    },
    storeFiles: async (files) => {
      await writes.plain(unitFileWrites(keys, files));
    },
    switchTo: async (change, claim) =>
      revisionOf(
        await writes.ofUnits([activateRevisionWrite(keys, change)], claim, change.passesHold),
      ),
    expire: async (...call) =>
      revisionOf(await writes.plain([expireRevisionsWrite(keys, ...call)])),
    limits: async (options) => {
      if (view.isLoaded() && !options?.isFresh)
        return allProjectLimits((await view.open()).snapshot());
      const entries = (await read([keys.range('limits')])).map((stored) => {
        const project = stored.key.slice(keys.limits('').length);
        return [project, recordOrNull(parseLimits(project, stored))] as const;
      });
      return new Map(entries);
    },
    forgetUnits: async (names) => {
      await writes.plain(names.map((name) => forgetUnitWrite(keys, name)));
    },
    writeAttempt: async (project, expect, attempt) =>
      revisionOf(
        await writes.plain([recordWrite(keys.attempt(project), expect, attempt, encodeAttempt)]),
      ),
    writeLimits: async (write) => revisionOf(await writes.plain([projectLimitsWrite(keys, write)])),
  };
}
