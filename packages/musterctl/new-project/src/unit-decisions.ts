import { nameOfTriggeredUnit } from '@muster/core/options/companions';
import { handlersOf, unitsPulledIn, unitsThatEnable } from '@muster/core/options/dependencies';
import { parseRequirements } from '@muster/core/options/requirements';
import { quotedSettingsLine } from '@muster/core/projects/start-advice';
import { isSystemdTrue, lastOption } from '@muster/core/unit-file/parser';
import { reservedNameProblem } from '@muster/core/unit-file/reserved-names';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { EnabledUnits } from '@muster/project-files/directory/read-enabled-units';
import { unitsStartedAtBoot } from '@muster/project-files/directory/started-at-boot';
import { hasSection } from '@muster/project-files/directory/who-starts';

/** What becomes of a unit in an existing folder. */
export interface UnitDecision {
  readonly name: string;
  /** `default` is for a unit with `[X-Fleet]`, which was written for a cluster. */
  readonly state: 'launched' | 'loaded' | 'default' | 'template';
  readonly reason: string;
}

/** Launches what systemd would start at boot after `systemctl enable`, and loads the rest. */
export function decideUnitStates({ units, named }: EnabledUnits): UnitDecision[] {
  const keepsDefault = (unit: DirectoryUnit): boolean =>
    hasSection(unit, 'X-Fleet') && !named.has(unit.name);
  const plain = units.filter(({ name }) => !parseUnitName(name).isTemplate);
  const defaultOf = (unit: DirectoryUnit): string =>
    unit.startHint === 'on-demand' ? 'loaded' : unit.desiredState;
  const running = plain.filter((unit) => keepsDefault(unit) && defaultOf(unit) === 'launched');
  const atBoot = unitsStartedAtBoot(
    plain,
    running.map(({ name }) => name),
  );
  const later = laterStarts(units);

  return units.map((unit): UnitDecision => {
    const { name } = unit;
    if (parseUnitName(name).isTemplate) {
      const instances = plain.filter((each) => templateOrName(each.name) === name);
      const unused = `has no instance: add ${quotedSettingsLine(name, '[NAME]')} under "units:" in muster.yaml`;
      const reason = instances.length > 0 ? 'runs as its instances' : (later.get(name) ?? unused);
      return { name, state: 'template', reason };
    }
    if (keepsDefault(unit)) return { name, state: 'default', reason: defaultOf(unit) };
    const by = atBoot.get(name);
    if (by !== undefined) return { name, state: 'launched', reason: `starts with ${by}` };
    return { name, state: 'loaded', reason: later.get(name) ?? 'nothing enables or starts it' };
  });
}

/** Says for units, and for the templates of instances, what starts them after the boot. */
function laterStarts(units: readonly DirectoryUnit[]): Map<string, string> {
  const reasons = new Map<string, string>();
  const add = (name: string, reason: string): void =>
    void reasons.set(name, reason).set(templateOrName(name), reason);
  for (const unit of units) {
    const { name } = unit;
    if (parseUnitName(name).isTemplate) continue;
    for (const by of unitsThatEnable(unit, name)) add(name, `starts only with ${by}`);
    for (const other of unitsPulledIn(unit, name)) add(other, `starts only with ${name}`);
    for (const other of handlersOf(unit, name)) add(other, `handles the result of ${name}`);
  }
  for (const unit of units) {
    const started = acceptingTemplateOf(unit) ?? nameOfTriggeredUnit(unit, unit.name);
    if (started !== null) add(started, `${unit.name} starts it`);
  }
  return reasons;
}

function acceptingTemplateOf(unit: DirectoryUnit): string | null {
  const accepts = isSystemdTrue(lastOption(unit, 'Socket', 'Accept'));
  return accepts ? `${parseUnitName(unit.name).prefix}@.service` : null;
}

/** Returns what works on one machine but not in a cluster, each with its remedy. */
export function findObstacles(units: readonly DirectoryUnit[]): string[] {
  const accepting = new Set(units.map(acceptingTemplateOf));
  return units.flatMap((unit) => {
    const { name, path } = unit;
    const reserved = reservedNameProblem(name);
    if (reserved !== null)
      return `${path}: ${reserved}: rename or remove it, here and in muster.yaml`;
    if (!accepting.has(name) || parseRequirements(unit, name).requirements.isGlobal) return [];
    return `${path}: its socket has Accept=yes, so each machine needs this template: add the lines [X-Fleet] and Global=yes`;
  });
}
