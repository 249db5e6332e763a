import { shortList } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import {
  isRestorePending,
  keptCopiesOf,
  previewRestoreAcceptance,
  strayMachineAddresses,
  twoClustersRemedy,
} from '@muster/core/recovery';
import type { RestoreStatusBody } from '@muster/protocol';
import type { ServerHealthSource } from '../http/context.ts';

const surveyLimitMs = 5000;

/** @param refusal - why the restore cannot be accepted now, or null */
export function renderRestore(
  snapshot: ClusterSnapshot,
  refusal: string | null,
): RestoreStatusBody {
  const { revision, restore, machines } = snapshot;
  const { missing, cordoned, rollouts, rolling, undone, ...preview } =
    previewRestoreAcceptance(snapshot);
  const copies = preview.copies.map((copy): RestoreStatusBody['copies'][number] => {
    const own = keptCopiesOf(snapshot, copy.unit).find(({ machine }) => machine === copy.machine);
    if (own === undefined) return copy;
    return { ...copy, kept: { hash: own.hash, desiredState: own.kept.desiredState } };
  });
  const known = [...(restore?.machines ?? []), ...machines.values()];
  const common = {
    revision,
    restore: restore && {
      id: restore.id,
      savedAt: restore.savedAt,
      at: restore.at,
      hold: restore.hold,
    },
    hostnames: Object.fromEntries(known.map(({ id, hostname }) => [id, hostname])),
  };
  const underWay = {
    cordoned,
    rollouts,
    ...(rolling.length === 0 ? {} : { rolling }),
    ...(undone.length === 0 ? {} : { undone }),
  };
  if (isRestorePending(restore)) return { ...common, copies, missing, ...underWay, refusal };
  const kept = copies.filter((copy) => copy.kept !== undefined);
  return { ...common, copies: kept, missing: [], cordoned: [], rollouts: [], refusal: null };
}

/** Returns a refusal if a second copy of the cluster is running, and otherwise null. */
export async function restoreAcceptanceBlocker(
  servers: ServerHealthSource | undefined,
): Promise<string | null> {
  const survey = await servers?.recent(surveyLimitMs);
  const reports = (survey?.servers ?? []).flatMap(({ health }) => health ?? []);
  const addresses = strayMachineAddresses(reports, 'two-clusters');
  if (addresses.length === 0) return null;
  const remedy = twoClustersRemedy(reports[0]?.address ?? 'ADDRESS');
  return `another copy of this cluster works on ${shortList(addresses)}, so units would run twice. ${remedy}`;
}
