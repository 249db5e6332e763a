import type { PlannedUnitChangeBody } from '@muster/protocol/bodies';
import { openPortHarms } from '../units/port-harms.ts';
import { splitDataHarms } from '../units/data-harms.ts';
import { describeHarm, harmRefusals } from '../units/harms.ts';
import type { Harm } from '../units/harms.ts';
import {
  changedDirectoryHarms,
  endedBackupHarms,
  omittedDataHarms,
  openedRouteHarms,
  renamedDirectoryHarms,
  unappliedQuadletHarms,
  undecidedPathHarms,
} from './revision-harms.ts';
import type { RevisionDraft } from './draft.ts';
import {
  findDataWarnings,
  findFileWarnings,
  findNetworkWarnings,
  findPlacementWarnings,
} from './plan-warnings.ts';
import type { WarningFinder } from './plan-warnings.ts';
import { sharedDataHarms } from './shared-data.ts';

/**
 * A source of findings. Nobody reads the warnings of a sync or of `apply --yes`, so a finding is
 * harmless only if what it predicts is loud, loses nothing, or is what the file asks for.
 */
type PlanCheck =
  | { readonly isHarmful: true; readonly find: (draft: RevisionDraft) => readonly Harm[] }
  | { readonly isHarmful: false; readonly find: WarningFinder };

const checks: readonly PlanCheck[] = [
  { isHarmful: true, find: changedDirectoryHarms },
  { isHarmful: true, find: renamedDirectoryHarms },
  { isHarmful: true, find: undecidedPathHarms },
  { isHarmful: true, find: endedBackupHarms },
  { isHarmful: true, find: omittedDataHarms },
  { isHarmful: true, find: sharedDataHarms },
  { isHarmful: true, find: unappliedQuadletHarms },
  { isHarmful: true, find: openedRouteHarms },
  {
    isHarmful: true,
    find: ({ snapshot, next, wanted }) =>
      splitDataHarms(snapshot, { units: next.units, files: wanted.files }),
  },
  {
    isHarmful: true,
    find: ({ snapshot, due, wanted }) =>
      openPortHarms(
        snapshot,
        due.map(({ name, hash }) => ({ name, text: wanted.files.get(hash) ?? '' })),
      ),
  },
  { isHarmful: false, find: findDataWarnings },
  { isHarmful: false, find: findPlacementWarnings },
  { isHarmful: false, find: findFileWarnings },
  { isHarmful: false, find: findNetworkWarnings },
];

/** None of these harms deletes data, so none of them refuses a rollback. */
function refusesHarms({ request, next }: RevisionDraft): boolean {
  return request.units !== undefined && request.force !== true && next.isNeeded;
}

function harmsOf(draft: RevisionDraft): Harm[] {
  return checks.flatMap((check) => (check.isHarmful ? check.find(draft) : []));
}

export function harmRefusalsOfRevision(draft: RevisionDraft): string[] {
  return refusesHarms(draft) ? harmRefusals(harmsOf(draft)) : [];
}

/** Returns a function that adds to a change's warnings all findings that do not refuse the plan. */
export function planWarningFinder(
  draft: RevisionDraft,
): (change: PlannedUnitChangeBody) => string[] {
  const finders = checks.flatMap((check) => (check.isHarmful ? [] : check.find(draft)));
  const tolerated = harmsOf(draft).filter(({ isDeployed }) => isDeployed || !refusesHarms(draft));
  const harms = Map.groupBy(tolerated, ({ unit }) => unit);
  return (change) => [
    ...change.warnings,
    ...(harms.get(change.unit) ?? []).map(describeHarm),
    ...finders.flatMap((find) => find(change)),
  ];
}
