import {
  expandSpecifiers,
  lastOption,
  optionValues,
  parseRequirements,
  parseUnitName,
  templateOf,
} from '@muster/core';
import type { DesiredState, UnitFile } from '@muster/core';

type NamedFile = UnitFile & { readonly name: string };

/**
 * Returns a function that gives the desired state of a unit that muster.yaml does not mention:
 * `loaded` if a timer, socket or path starts it, `inactive` for a template, and else `launched`.
 */
export function defaultDesiredStates(
  units: readonly NamedFile[],
): (unit: NamedFile) => DesiredState {
  const names = new Set(units.map(({ name }) => name));
  const triggered = new Set(
    units
      .map(unitStartedBy)
      .filter((name) => name !== null)
      .map((name) => (names.has(name) ? name : (templateOf(name) ?? name))),
  );
  return (unit) => {
    const isTriggered = triggered.has(unit.name);
    if (!parseUnitName(unit.name).isTemplate) return isTriggered ? 'loaded' : 'launched';
    return isTriggered && canLoadTemplate(unit) ? 'loaded' : 'inactive';
  };
}

/** Only a global template can be loaded on machines, where systemd starts its instances. */
export function canLoadTemplate(template: NamedFile): boolean {
  return parseRequirements(template, template.name).requirements.isGlobal;
}

function unitStartedBy(unit: NamedFile): string | null {
  const { prefix, stem, type, isTemplate } = parseUnitName(unit.name);
  if (isTemplate) return null;
  const orDefault = (named: string | null | undefined): string =>
    expandSpecifiers(named ?? `${stem}.service`, unit.name);
  // systemd ignores every Unit= but the first.
  if (type === 'timer') return orDefault(optionValues(unit, 'Timer', 'Unit')[0]);
  if (type === 'path') return orDefault(optionValues(unit, 'Path', 'Unit')[0]);
  if (type !== 'socket') return null;
  const accepts = /^(?:1|yes|y|true|t|on)$/i.test(lastOption(unit, 'Socket', 'Accept') ?? '');
  return accepts ? `${prefix}@.service` : orDefault(lastOption(unit, 'Socket', 'Service'));
}
