import { applyProject } from '@muster/control/projects/apply-project';
import { retryFailedChange } from '@muster/control/rolling-updates/retry-change';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Clock } from '@muster/core/runtime/clock';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import type { Operation } from '../plan.ts';
import type { Directory } from './directory.ts';

const kinds: readonly Operation['type'][] = ['apply', 'rename', 'resize', 'prune', 'undo', 'retry'];

export function isProjectRequest({ type }: Operation): boolean {
  return kinds.includes(type);
}

/** Makes a request for the project as the API does. @returns its result; null: nothing has changed */
export async function requestForProject(
  operation: Operation,
  { units, clock }: { readonly units: UnitRegistry; readonly clock: Clock },
  directory: Directory,
): Promise<string | null> {
  const writer = { units, explainer: createExplainer(), origin: { by: 'client' } };
  if (operation.type === 'retry') {
    const target =
      operation.version === 0 ? { unit: directory.nameOf(operation.unit) } : { project: 'shop' };
    const { result } = await retryFailedChange(
      { ...writer, clock, signal: new AbortController().signal },
      target,
    );
    return result === 'begun' ? result : null;
  }
  const request =
    operation.type === 'undo' ? { undo: 0, prune: true, most: 100 } : directory.edit(operation);
  const { hasChanges, number } = await applyProject(writer, 'shop', request);
  return hasChanges ? `revision ${number}` : null;
}
