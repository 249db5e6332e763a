import { currentFileOf } from '../data/directories.ts';
import { nameOfTriggeredUnit } from '../options/companions.ts';
import { handlersOf, unitsPulledIn, unitsThatEnable } from '../options/dependencies.ts';
import { earlyBootLine } from '../options/early-boot.ts';
import { oneShotTimerOptions, repeatingTimerOptions } from '../options/service-type.ts';
import { optionValues } from '../unit-file/parser.ts';
import { quotedSettingsLine } from './start-advice.ts';
import type { ProjectUnits } from './unit-dependencies.ts';

/** Warns of launched units that do not start when their files say. */
export function startWarnings(project: ProjectUnits): { unit: string; message: string }[] {
  return [...project.units].flatMap(([unit, { hash, desiredState }]) => {
    // A fast path: most files have none of these options, and need not be parsed.
    const mayWarn = /^(?:Before|DefaultDependencies|OnUnit\w+)=/m.test(
      project.files.get(hash) ?? '',
    );
    if (desiredState !== 'launched' || !mayWarn) return [];
    const message = lateStartWarning(project, unit) ?? idleTimerWarning(project, unit);
    return message === null ? [] : { unit, message };
  });
}

function lateStartWarning(project: ProjectUnits, unit: string): string | null {
  const line = earlyBootLine(currentFileOf(project, unit), unit);
  if (line === null) return null;
  return `${line} cannot hold, because muster starts its units late in a boot: install the unit on the host, and write ${quotedSettingsLine(unit, 'inactive')} under "units:" in muster.yaml`;
}

/** `OnUnitActiveSec=` and `OnUnitInactiveSec=` count from a run, so something has to cause the first. */
function idleTimerWarning(project: ProjectUnits, timer: string): string | null {
  const file = currentFileOf(project, timer);
  const given = [...oneShotTimerOptions, ...repeatingTimerOptions].filter(
    (option) => optionValues(file, 'Timer', option).length > 0,
  );
  const [option] = given;
  if (option === undefined || !given.every((each) => each.startsWith('OnUnit'))) return null;

  const job = nameOfTriggeredUnit(file, timer) ?? '';
  if (project.units.get(job)?.desiredState !== 'loaded') return null;
  if (unitsThatEnable(currentFileOf(project, job), job).some((by) => project.units.has(by)))
    return null;
  const isStarted = project.units.keys().some((name) => {
    const other = currentFileOf(project, name);
    const triggered = name === timer ? null : nameOfTriggeredUnit(other, name);
    return [triggered, ...unitsPulledIn(other, name), ...handlersOf(other, name)].includes(job);
  });
  if (isStarted) return null;
  return `${option}= counts from the last run of ${job}, which nothing starts, so the timer never fires: add OnBootSec=`;
}
