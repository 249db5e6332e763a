import path from 'node:path';
import { quadletUnitName } from '@muster/core/quadlet/file-names';
import { closestWordWithin } from '@muster/core/text/suggestions';
import {
  isUnitType,
  parseUnitName,
  unitTypes,
  withDefaultSuffix,
} from '@muster/core/unit-file/unit-name';

export const musterYamlFileName = 'muster.yaml';

/**
 * Returns the unit name for an argument, which may be a path. `.service` is added if there is no
 * type. A type in capitals is accepted, because some programs and file systems write names like
 * that.
 */
export function unitNameOf(argument: string): string {
  const base = path.basename(argument);
  const dot = base.lastIndexOf('.') + 1;
  const type = base.slice(dot).toLowerCase();
  return fullUnitName(hasUnitType(base) ? `${base.slice(0, dot)}${type}` : base);
}

/** Returns `web.service` for `web`, `web.service` and `web.container`. */
export function fullUnitName(name: string): string {
  return quadletUnitName(name) ?? withDefaultSuffix(name);
}

export function hasUnitType(fileName: string): boolean {
  const name = fileName.toLowerCase();
  return isUnitType(parseUnitName(name).type) || quadletUnitName(name) !== null;
}

/** Returns the proper name of a unit's file. Unlike `unitNameOf`, it keeps a Quadlet type. */
export function unitFileNameOf(name: string): string {
  return quadletUnitName(name) === null ? unitNameOf(name) : name;
}

/**
 * Guesses the name that a misnamed file should have, such as `web.service` for `web.servcie` or
 * `web.service.txt`. Returns null for unrelated names, and for backups such as `web.service~`.
 */
export function guessIntendedUnitName(fileName: string): string | null {
  const { stem, type } = parseUnitName(fileName);
  if (type.toLowerCase() === 'txt' && hasUnitType(stem)) return unitFileNameOf(stem);
  if (!/^[a-z ]+$/i.test(type) || hasUnitType(stem)) return null;
  const near = closestWordWithin(type, [...unitTypes, 'container'], 2);
  return near === null ? null : `${stem}.${near}`;
}

/** Compares strings by code unit, as systemd sorts file names, regardless of the locale. */
export function compareByCodeUnit(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}

/** Tells whether the argument is a pattern for unit names. */
export function isUnitGlob(argument: string): boolean {
  return /[*?[]/.test(argument);
}
