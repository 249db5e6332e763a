import { nameOfTriggeredUnit } from '@muster/core/options/companions';
import {
  handlersOf,
  requiredMounts,
  unitsPulledIn,
  unitsThatEnable,
} from '@muster/core/options/dependencies';
import { earlyBootLine } from '@muster/core/options/early-boot';
import { isNamedByMachineOf } from '@muster/core/options/machine-of';
import { readUnitListOption } from '@muster/core/options/option-values';
import { parseRequirements } from '@muster/core/options/requirements';
import { isOneshot } from '@muster/core/options/service-type';
import { quotedSettingsLine } from '@muster/core/projects/start-advice';
import { isSystemdTrue, lastOption } from '@muster/core/unit-file/parser';
import { reservedNameProblem } from '@muster/core/unit-file/reserved-names';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { EnabledUnits } from '@muster/project-files/directory/read-enabled-units';
import { unitsStartedAtBoot } from '@muster/project-files/directory/started-at-boot';
import { hasSection, startRelationsOf } from '@muster/project-files/directory/who-starts';

/** What becomes of a unit in an existing folder. */
export interface UnitDecision {
  readonly name: string;
  /**
   * `default` is for a unit with `[X-Fleet]`, which was written for a cluster. An `inactive` unit
   * stays with the host.
   */
  readonly state: 'launched' | 'loaded' | 'inactive' | 'default' | 'template';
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
  const early = earlyUnits(plain.filter((unit) => !hasSection(unit, 'X-Fleet')));
  const launched = launchedUnits(
    plain.filter(({ name }) => !early.has(name)),
    running.map(({ name }) => name),
  );
  const later = laterStarts(units);
  const displacedBy = conflictLosers(plain.filter(({ name }) => launched.has(name)));

  return units.map((unit): UnitDecision => {
    const { name } = unit;
    if (parseUnitName(name).isTemplate) {
      const instances = plain.filter((each) => templateOrName(each.name) === name);
      const unused = `has no instance: add ${quotedSettingsLine(name, '[NAME]')} under "units:" in muster.yaml`;
      const reason = instances.length > 0 ? 'runs as its instances' : (later.get(name) ?? unused);
      return { name, state: 'template', reason };
    }
    if (keepsDefault(unit)) return { name, state: 'default', reason: defaultOf(unit) };
    const whyEarly = early.get(name);
    if (whyEarly !== undefined) return { name, state: 'inactive', reason: whyEarly };
    const winner = displacedBy.get(name);
    if (winner !== undefined)
      return { name, state: 'loaded', reason: `${winner} conflicts with it` };
    const reason = launched.get(name);
    if (reason !== undefined) return { name, state: 'launched', reason };
    return { name, state: 'loaded', reason: later.get(name) ?? 'nothing enables or starts it' };
  });
}

/** Says why units stay with the host: the early ones of a boot, what they wait for, and their triggers. */
function earlyUnits(units: readonly DirectoryUnit[]): Map<string, string> {
  const atBoot = unitsStartedAtBoot(units, []);
  const byName = new Map(units.map((unit) => [unit.name, unit]));
  const reasons = new Map<string, string>();
  for (const unit of units) {
    const line = earlyBootLine(unit, unit.name);
    if (line !== null && atBoot.has(unit.name))
      reasons.set(unit.name, `runs on the host before muster: ${line}`);
  }
  // The loop also visits the units that it adds.
  for (const name of reasons.keys()) {
    const file = byName.get(name) ?? { options: [] };
    const after = readUnitListOption(file, name, 'Unit', ['After']);
    const awaited = [
      ...unitsPulledIn(file, name).filter((other) => after.includes(other)),
      ...requiredMounts(file, name).map(({ unit }) => unit),
    ];
    for (const other of awaited.filter((each) => byName.has(each)))
      reasons.getOrInsert(other, `${name} needs it on the host`);
    for (const other of units.filter((each) => nameOfTriggeredUnit(each, each.name) === name))
      reasons.getOrInsert(other.name, `starts ${name} on the host`);
  }
  return reasons;
}

/**
 * Says why units are launched: a boot starts them, or a launched sidekick follows them.
 * @param running - units that start in any case
 */
function launchedUnits(
  units: readonly DirectoryUnit[],
  running: readonly string[],
): Map<string, string> {
  const daemons = daemonNames(units);
  const reasons = new Map<string, string>();
  for (let size = -1; size !== reasons.size;) {
    size = reasons.size;
    for (const [name, by] of unitsStartedAtBoot(units, [...running, ...reasons.keys()]))
      reasons.getOrInsert(name, `starts with ${by}`);
    for (const unit of units.filter(({ name }) => reasons.has(name) || running.includes(name))) {
      const { machineOf } = parseRequirements(unit, unit.name).requirements;
      for (const daemon of daemons.filter((name) => isNamedByMachineOf(machineOf, name)))
        reasons.getOrInsert(daemon, `${unit.name} names it in MachineOf=`);
    }
  }
  return reasons;
}

/**
 * Maps the units that a boot leaves out to those that name them in `Conflicts=`. If two name each
 * other, systemd starts either, so the first one wins.
 */
function conflictLosers(launched: readonly DirectoryUnit[]): Map<string, string> {
  const losers = new Map<string, string>();
  for (const unit of launched) {
    if (losers.has(unit.name)) continue;
    for (const other of readUnitListOption(unit, unit.name, 'Unit', ['Conflicts']))
      if (other !== unit.name && launched.some(({ name }) => name === other))
        losers.set(other, unit.name);
  }
  return losers;
}

/** A service that a timer, socket, path or event starts may be a job even without `Type=oneshot`. */
function daemonNames(units: readonly DirectoryUnit[]): string[] {
  const { handlers } = startRelationsOf(units);
  const triggered = new Set(units.map((unit) => nameOfTriggeredUnit(unit, unit.name)));
  return units
    .filter((unit) => unit.name.endsWith('.service') && !isOneshot(unit))
    .map(({ name }) => name)
    .filter((name) => !triggered.has(name) && !handlers.has(name));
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
