import type { DesiredState } from '@muster/core/model/unit';
import { handlersOf, unitsPulledIn, unitsThatEnable } from '@muster/core/options/dependencies';
import { readUnitListOption } from '@muster/core/options/option-values';
import { parseRequirements } from '@muster/core/options/requirements';
import { lastOption } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';

type NamedFile = UnitFile & { readonly name: string };

/** How systemd would start the units of a directory on one machine, once all are enabled. */
export interface StartRelations {
  /** The units that a target of the host starts, as at boot. */
  readonly enabled: ReadonlySet<string>;
  /** For each unit, the units of the directory that start it together with themselves. */
  readonly pulledInBy: ReadonlyMap<string, readonly string[]>;
  /**
   * The units that an event starts: those in `OnFailure=` and `OnSuccess=`, with the templates of
   * instances, and those for a shutdown or sleep.
   */
  readonly handlers: ReadonlySet<string>;
}

const lateTargets =
  /^(?:shutdown|reboot|halt|poweroff|kexec|final|sleep|suspend|hibernate|hybrid-sleep)\.target$/;

export function startRelationsOf(files: readonly NamedFile[]): StartRelations {
  const units = files.filter(({ name }) => !parseUnitName(name).isTemplate);
  const byAlias = new Map<string, string>();
  for (const unit of units) {
    const aliases = readUnitListOption(unit, unit.name, 'Install', ['Alias']);
    for (const alias of [unit.name, ...aliases]) byAlias.set(alias, unit.name);
  }

  const enabled = new Set<string>();
  const pulledInBy = new Map<string, string[]>();
  const handlers = new Set<string>();
  const pull = (unit: string, by: string): void =>
    void pulledInBy.getOrInsertComputed(byAlias.get(unit) ?? unit, () => []).push(by);
  for (const unit of units) {
    const { name } = unit;
    for (const other of unitsPulledIn(unit, name)) pull(other, name);
    for (const other of unitsThatEnable(unit, name)) {
      const own = byAlias.get(other);
      if (own !== undefined) pull(name, own);
      else (lateTargets.test(other) ? handlers : enabled).add(name);
    }
    for (const handler of handlersOf(unit, name))
      handlers.add(byAlias.get(handler) ?? handler).add(templateOf(handler) ?? handler);
  }
  return { enabled, pulledInBy, handlers };
}

/**
 * Why the default state of a unit may not be what its author wants:
 * - `on-demand`: only `OnFailure=`, `OnSuccess=` or a unit that is merely loaded starts it.
 * - `unused-job`: it is a oneshot that nothing enables or needs, and no launched unit comes after.
 * - `manual-job`: nothing enables or needs it, in a directory that was evidently written for
 *   `systemctl enable`.
 *
 * musterd draws the conclusion, because only it knows whether the unit is new. A unit that is
 * deployed keeps its state.
 */
export type StartHint = 'on-demand' | 'unused-job' | 'manual-job';

interface UnitWithState extends NamedFile {
  readonly desiredState: DesiredState;
}

/** @param isStated - whether muster.yaml names the unit, or asks for this instance */
export function startHintsOf(
  units: readonly UnitWithState[],
  isStated: (name: string) => boolean,
): Map<string, StartHint> {
  const { enabled, pulledInBy, handlers } = startRelationsOf(units);
  const hints = new Map<string, StartHint>();
  const open = units.filter(
    (unit) =>
      !isStated(unit.name) &&
      !enabled.has(unit.name) &&
      lastOption(unit, 'X-Fleet', 'Once') === null,
  );
  for (const unit of open.filter(({ name }) => parseUnitName(name).isTemplate)) {
    const isLoadable = parseRequirements(unit, unit.name).requirements.isGlobal;
    if (isLoadable && unit.desiredState === 'inactive' && handlers.has(unit.name))
      hints.set(unit.name, 'on-demand');
  }

  const launched = open.filter(({ desiredState }) => desiredState === 'launched');
  const idle = new Set(
    units.filter(({ desiredState }) => desiredState === 'loaded').map(({ name }) => name),
  );
  const isOnDemand = (unit: NamedFile): boolean => {
    const starters = pulledInBy.get(unit.name) ?? [];
    // A job may require a database, which has to run without that job too.
    const mayWait = (by: string): boolean =>
      idle.has(by) && (by.endsWith('.target') || isOneshot(unit));
    return (starters.length > 0 || handlers.has(unit.name)) && starters.every(mayWait);
  };
  for (let size = -1; size !== idle.size;) {
    size = idle.size;
    for (const { name } of launched.filter((unit) => !idle.has(unit.name) && isOnDemand(unit))) {
      idle.add(name);
      hints.set(name, 'on-demand');
    }
  }

  const usesInstall = units.some((unit) => hasSection(unit, 'Install'));
  const awaited = awaitedUnits(units.filter(({ name }) => !hints.has(name)));
  for (const unit of launched.filter(isOneshot)) {
    if (pulledInBy.has(unit.name) || handlers.has(unit.name)) continue;
    if (usesInstall && !hasSection(unit, 'X-Fleet')) hints.set(unit.name, 'manual-job');
    else if (!awaited.has(unit.name)) hints.set(unit.name, 'unused-job');
  }
  return hints;
}

/** Returns the units that a launched unit or a template names in `After=`. */
export function awaitedUnits(units: readonly UnitWithState[]): Set<string> {
  const followers = units.filter(
    ({ name, desiredState }) => desiredState === 'launched' || parseUnitName(name).isTemplate,
  );
  return new Set(
    followers.flatMap((unit) => readUnitListOption(unit, unit.name, 'Unit', ['After'])),
  );
}

function isOneshot(unit: NamedFile): boolean {
  return unit.name.endsWith('.service') && lastOption(unit, 'Service', 'Type') === 'oneshot';
}

export function hasSection({ options }: UnitFile, name: string): boolean {
  return options.some(({ section }) => section === name);
}
