import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer, UnitExplanation } from '@muster/core/interfaces/explainer';
import { isRestorePending } from '@muster/core/recovery/restore';
import { NotFoundError } from '@muster/core/runtime/errors';
import { keptCopiesOf, keptCopyDifference } from '@muster/core/status/kept-copies';
import { shortList } from '@muster/core/text/first-few';
import { closestWordWithin } from '@muster/core/text/suggestions';
import type {
  PlacementExplainBody,
  UnitsDryRunBody,
  UnitsDryRunRequest,
} from '@muster/protocol/bodies';
import type { PlanningWriteContext } from '../common/context.ts';
import { dryRunUnits } from './write-units.ts';

/**
 * Explains a unit's placement from a snapshot, so it works without a leader.
 * @throws {NotFoundError} if the unit has neither a record nor a kept copy
 */
export function explainUnit(
  explainer: PlacementExplainer,
  snapshot: ClusterSnapshot,
  name: string,
): PlacementExplainBody {
  const explanation = withRestoreNotes(snapshot, name, explainer.explain(snapshot, name));
  if (explanation === null) throw new NotFoundError(notFoundMessage(name, snapshot));
  return { revision: snapshot.revision, ...explanation };
}

export async function planUnits(
  writer: Pick<PlanningWriteContext, 'units' | 'explainer' | 'origin'>,
  { units: requests, destroy }: Required<UnitsDryRunRequest>,
): Promise<UnitsDryRunBody> {
  const { units: registry, explainer, origin } = writer;
  const dryRun = await dryRunUnits(registry, requests, origin);
  const snapshot = (await registry.cluster()).snapshot();
  // A write would get a higher revision than everything that is stored.
  const next = snapshot.revision + 1;
  const rolling = dryRun.filter(({ unit, file }) => file !== null && unit.rolling !== undefined);
  const { units, others } = explainer.preview(snapshot, {
    units: dryRun.map(({ unit, file }) => {
      // The preview shows where a rolling update ends, so no copy of it waits for its turn.
      const { rolling: _, ...changed } = unit;
      const createRevision = unit.createRevision === 0 ? next : unit.createRevision;
      return { ...(file === null ? unit : changed), createRevision };
    }),
    rolling: rolling.map(({ unit }) => unit.name),
    files: new Map(
      dryRun.flatMap(({ unit, file }) => (file === null ? [] : [[unit.hash, file] as const])),
    ),
    // `scale` starts the missing instances before it destroys the others.
    destroyed: [],
    destroyedLater: destroy,
  });
  const explanations = new Map(units.map((each) => [each.unit, each]));
  return {
    revision: snapshot.revision,
    units: dryRun.flatMap(({ result }) => {
      const explanation = explanations.get(result.name);
      return explanation === undefined ? [] : [{ ...result, explanation: summarize(explanation) }];
    }),
    others,
  };
}

/** For a unit that has a machine, leaves out why it is not on the others. */
function summarize({ machines, ...explanation }: UnitExplanation): UnitExplanation {
  if (explanation.status !== 'placed') return { ...explanation, machines };
  const own = machines.filter(({ verdict }) => verdict === 'holds' || verdict === 'takes');
  return { ...explanation, machines: own };
}

function notFoundMessage(name: string, { units }: ClusterSnapshot): string {
  const near = closestWordWithin(name, units.keys(), Math.max(2, Math.floor(name.length / 4)));
  const hint = near === null ? '' : `; the nearest name is "${near}"`;
  return `unit "${name}" does not exist${hint}`;
}

const differences = {
  unknown: 'the backup does not know it',
  'other-text': 'the backup has another unit file',
  stopped: 'the backup has it stopped',
};

/**
 * Adds notes about the hold and about kept copies to the scheduler's explanation of a unit.
 * @param explanation - null if the unit has no record
 */
function withRestoreNotes(
  snapshot: ClusterSnapshot,
  unit: string,
  explanation: UnitExplanation | null,
): UnitExplanation | null {
  const hold = isRestorePending(snapshot.restore)
    ? ['no unit changes before "musterctl accept"']
    : [];
  const kept = keptCopiesOf(snapshot, unit);
  if (kept.length === 0)
    return explanation && { ...explanation, notes: [...hold, ...explanation.notes] };
  const keeping = kept.map((copy) => {
    const difference = keptCopyDifference(snapshot, copy);
    const why = difference === null ? 'the backup has it elsewhere' : differences[difference];
    return { machine: copy.machine, verdict: 'holds', reason: `kept: ${why}` } as const;
  });
  const ids = keeping.map(({ machine }) => machine);
  const others = explanation?.machines.filter(({ machine }) => !ids.includes(machine)) ?? [];
  return {
    unit,
    status: 'placed',
    reason: `it is unmanaged on ${shortList(ids)} since the restore`,
    notes: [
      ...hold,
      'an unmanaged unit has no failover, and ends with a reboot',
      `"musterctl accept --save DIR" writes out its file, and "musterctl accept --replace ${unit}" lets the backup win`,
    ],
    machines: [...keeping, ...others].sort((a, b) => (a.machine < b.machine ? -1 : 1)),
  };
}
