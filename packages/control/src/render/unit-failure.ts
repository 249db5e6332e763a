import { isFailoverHistory } from '@muster/core/model/assignment';
import type { RescheduleHistory } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import type { RescheduleFailuresBody } from '@muster/protocol/bodies';

/**
 * Returns the stored failures of a unit with `Reschedule=`, and the limit from its unit file.
 * Returns null if it has not failed since its last change.
 */
export function renderRescheduleFailures(
  unit: Unit,
  text: string | null,
  failures: RescheduleHistory | null,
): RescheduleFailuresBody | null {
  if (failures === null || failures.unitRevision !== unit.modRevision) return null;
  if (isFailoverHistory(failures)) return null;
  const { attempts, machines } = failures;
  const limit = unitFactsOf(unit.name, text).requirements.reschedule?.limit ?? 0;
  const isExhausted = attempts >= limit;
  return { attempts, limit: limit === Infinity ? null : limit, isExhausted, machines };
}
