import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Unit } from '@muster/core/model/unit';
import { matchesMachineOf, parseMachineOf } from '@muster/core/options/machine-of';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { parseUnitName } from '@muster/core/unit-file/unit-name';

type Content = Pick<Unit, 'name' | 'hash' | 'desiredState'>;

interface Change {
  readonly units: readonly Content[];
  /** The texts of `units`. */
  readonly files: ClusterSnapshot['files'];
  readonly destroyed: readonly string[];
}

/**
 * Finds each `MachineOf=` that matches no unit after a change. A running unit stays where it is, so
 * the mistake would otherwise show only when its machine fails.
 * @returns warnings by changed unit, about itself or about unchanged units that name it
 */
export function unmatchedMachineOfWarnings(
  snapshot: ClusterSnapshot,
  change: Change,
): ReadonlyMap<string, readonly string[]> {
  const after = new Map<string, Content>(snapshot.units);
  for (const name of change.destroyed) after.delete(name);
  for (const unit of change.units) after.set(unit.name, unit);
  for (const [name, unit] of after) if (!isToRun(unit)) after.delete(name);
  const changed = new Set([...change.units.map(({ name }) => name), ...change.destroyed]);
  const ended = [...changed].filter(
    (name) => !after.has(name) && isToRun(snapshot.units.get(name)),
  );
  const names = new Set(after.keys());
  const matched = new Map<string, boolean>();
  const warnings = new Map<string, string[]>();
  const warn = (unit: string, text: string): void =>
    void warnings.set(unit, [...(warnings.get(unit) ?? []), text]);
  for (const { name, hash } of after.values()) {
    const isChanged = changed.has(name);
    if (!isChanged && ended.length === 0) continue;
    for (const word of unitFactsIn(isChanged ? change : snapshot, name, hash).machineOf) {
      if (matched.getOrInsertComputed(word, () => firstMatch(word, names) !== undefined)) continue;
      const peer = isChanged ? name : firstMatch(word, new Set(ended));
      if (peer === undefined) continue;
      const [whose, who] = isChanged ? ['', 'it'] : [` of ${name} then`, 'that unit'];
      warn(
        peer,
        `MachineOf=${word}${whose} matches no unit that is to run: ${who} can be placed on no machine, also after a failover`,
      );
    }
  }
  return warnings;
}

function isToRun(unit: Content | undefined): boolean {
  if (unit === undefined || unit.desiredState === 'inactive') return false;
  return !parseUnitName(unit.name).isTemplate;
}

function firstMatch(word: string, names: ReadonlySet<string>): string | undefined {
  const pattern = parseMachineOf(word);
  if (pattern.type === 'name') return names.has(word) ? word : undefined;
  for (const name of names) if (matchesMachineOf(pattern, name)) return name;
  return undefined;
}
