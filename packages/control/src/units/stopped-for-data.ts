import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { DataOperation } from '@muster/core/model/data-operation';
import { RequestError } from '../common/errors.ts';
import type { CheckedUnitRequest } from './decide-unit-write.ts';

/** Returns why these units must not be changed now, or null if no operation keeps one stopped. */
export function stoppedForDataRefusal(
  { dataOperations }: ClusterSnapshot,
  names: readonly string[],
  kinds: readonly DataOperation['kind'][],
): string | null {
  for (const { kind, phase, result, units, wayBack } of dataOperations.values()) {
    const hasStopped =
      result === undefined && (phase === 'stopped' || phase === 'switching' || wayBack === 'begun');
    const name = units.find((unit) => names.includes(unit));
    if (hasStopped && kinds.includes(kind) && name !== undefined)
      return `a ${kind} of data has stopped ${name}: wait until "musterctl data status" shows its end`;
  }
  return null;
}

/**
 * A change of state would fail a restore halfway, and leave its units down. A move only gives up.
 * @throws {RequestError}
 */
export async function assertNotBeingRestored(
  registry: UnitRegistry,
  requests: readonly CheckedUnitRequest[],
  fileOf: (name: string) => string | null | undefined,
): Promise<void> {
  // The other units have no data to restore, which saves reading the cluster.
  const names = requests
    .map(({ name }) => name)
    .filter((name) => /^(?:Sticky|MachineOf|Pod|Network)=/m.test(fileOf(name) ?? ''));
  if (names.length === 0) return;
  const refusal = stoppedForDataRefusal((await registry.cluster()).snapshot(), names, ['restore']);
  if (refusal !== null) throw new RequestError('not-now', refusal);
}
