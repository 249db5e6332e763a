import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { parseUnitName, templateOf } from '../unit-file/unit-name.ts';
import { isTriggerUnit, triggeredCompanion } from './companions.ts';
import type { CompanionUnit } from './companions.ts';
import { fleetSection } from './option-values.ts';
import { parseRequirements } from './requirements.ts';

const placementOption =
  /^(?:X-(?:Condition)?)?(?:Machine(?:(?:Boot)?ID|Of|Metadata)|Conflicts|Replaces)$/;

/** Whether the file restricts the unit's machines. Preferences and `Sticky=` do not count. */
export function hasPlacementOption(file: UnitFile, unit: string): boolean {
  const isSet = (name: string): boolean => optionValues(file, fleetSection, name).length > 0;
  const names = new Set(file.options.map(({ name }) => name));
  return (
    [...names].some((name) => placementOption.test(name) && isSet(name)) ||
    (isSet('Global') && parseRequirements(file, unit).requirements.isGlobal)
  );
}

/** Returns the unit that all others follow in a project with `together: yes`. */
export function togetherTargetName(project: string): string {
  return `${project}-together.target`;
}

/**
 * Returns the value of `MachineOf=` that ties each timer, socket and path of a project to the unit
 * that it starts. A template gets one, with `%i`, only if it suits all of its instances.
 * @param find - returns null for a unit that the project does not have
 * @param mayFollow - says whether a trigger may follow this unit
 */
export function impliedMachineOf(
  names: readonly string[],
  find: (unit: string) => CompanionUnit | null,
  mayFollow = (file: UnitFile, unit: string): boolean => !hasPlacementOption(file, unit),
): Map<string, string> {
  const peerOf = (name: string): string | null => {
    const file = find(name)?.file;
    if (file === undefined || hasPlacementOption(file, name)) return null;
    const peer = triggeredCompanion(file, name)?.unit ?? null;
    if (peer === null || peer === name) return null;

    const unit = peer.includes('%i') ? (templateOf(peer) ?? peer) : peer;
    const started = find(unit);
    if (started === null || !mayFollow(started.file, unit)) return null;
    return started.isWanted || parseUnitName(unit).isTemplate ? peer : null;
  };

  const triggers = names.filter(isTriggerUnit);
  const peers = new Map<string, string>();
  for (const name of triggers) {
    const peer = peerOf(name);
    if (peer !== null) peers.set(name, peer);
  }
  for (const name of triggers)
    if (!peers.has(name) && find(name)?.isWanted) peers.delete(templateOf(name) ?? '');
  return peers;
}
