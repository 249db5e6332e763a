import { lastOption, parseSystemdBoolean } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { dependenciesIn } from './dependencies.ts';

/** A boot reaches these targets before it starts ordinary services. */
const earlyTargets =
  /^(?:sysinit|basic|local-fs(?:-pre)?|cryptsetup(?:-pre)?|swap|network-pre)\.target$/;

/** musterd starts after these units. */
const networkUnits =
  /^(?:network\.target|(?:systemd-networkd|NetworkManager|networking)\.service)$/;

/**
 * Returns the line by which a service has to run before musterd does in a boot, or null. Mounts
 * often have such lines too, but the units that need one wait for it anyway.
 */
export function earlyBootLine(file: UnitFile, name: string): string | null {
  if (!name.endsWith('.service')) return null;
  const before = dependenciesIn(file, name, 'Unit', ['Before']).find(
    ({ unit }) => earlyTargets.test(unit) || networkUnits.test(unit),
  );
  if (before !== undefined) return before.line;

  // With its default dependencies, a service waits for basic.target whatever wants it.
  const defaults = parseSystemdBoolean(lastOption(file, 'Unit', 'DefaultDependencies') ?? '');
  if (defaults !== false) return null;
  const enabling = dependenciesIn(file, name, 'Install', ['WantedBy', 'RequiredBy']);
  return enabling.find(({ unit }) => earlyTargets.test(unit))?.line ?? null;
}
