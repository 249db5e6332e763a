import { parseUnitName } from '../unit-file/unit-name.ts';

/** Returns the line under `units:` in muster.yaml that gives a unit this value, in quotes. */
export function quotedSettingsLine(unit: string, value: string): string {
  return `"${unit.replace(/\.service$/, '')}: ${value}"`;
}

/** Warns of a launched oneshot that nothing enables or needs. */
export function unusedJobWarning(unit: string): string {
  const [loaded, launched] = ['loaded', 'launched'].map((each) => quotedSettingsLine(unit, each));
  return `nothing enables or needs this job, yet it runs when it is applied, and again whenever it moves to another machine. Add ${loaded} under "units:" in muster.yaml to run it only by hand, or ${launched} if that is intended`;
}

/** Warns that the project lacks an instance which a unit starts. */
export function missingInstanceWarning(name: string): string {
  const { prefix, instance, type } = parseUnitName(name);
  const line = quotedSettingsLine(`${prefix}@.${type}`, `[${instance}]`);
  return `it starts ${name}, which the project lacks: add ${line} under "units:" in muster.yaml`;
}
