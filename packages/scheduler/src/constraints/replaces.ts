import { refusalBlaming } from './constraint.ts';
import type { Constraint } from './constraint.ts';
import type { ReplacementGraph } from './replacement-graph.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';

/** Finds a unit on the host whose `Replaces=` matches the given unit, and the pattern. */
export function findReplacerOnHost(
  unit: UnitSpec,
  host: Host,
  replacements: ReplacementGraph,
): { readonly by: string; readonly pattern: string } | null {
  for (const { name } of replacements.replacersOf(unit.name)) {
    const replacer = host.placed.get(name);
    const pattern = replacer && replacements.patternFor(replacer, unit.name);
    if (pattern) return { by: name, pattern };
  }
  return null;
}

/**
 * `Replaces=`: a machine does not take a unit that would be replaced there. Units that are there
 * already leave by preemption: see `placement/preempt.ts`.
 */
export const replacesConstraint: Constraint = {
  reject: (unit, host, { replacements }) => {
    const replaced = findReplacerOnHost(unit, host, replacements);
    return replaced && refusalBlaming(replaced.by, `is there and has Replaces=${replaced.pattern}`);
  },
};
