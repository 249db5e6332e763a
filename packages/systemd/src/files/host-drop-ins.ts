import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { OverridingDropIn } from '@muster/core/model/machine';
import { succeeds, tryOrNull } from '@muster/core/runtime/errors';
import { overriddenSettings } from '@muster/core/options/overrides';
import { optionsWithLineNumbers, tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile, UnitOption } from '@muster/core/unit-file/parser';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import { readManagedUnitFile } from './unit-files.ts';

/** `systemctl edit` and `set-property` write here. An earlier directory hides a later one's files. */
const directories = ['system.control', 'system'].flatMap((name) => [
  `etc/systemd/${name}`,
  `run/systemd/${name}`,
]);

/**
 * Returns the drop-ins that an administrator has made for a unit, its template or a prefix of its
 * name. Those for all units of a type, as in `service.d`, are the policy of the system.
 */
export function readHostDropIns(unit: string, root = '/'): { path: string; file: UnitFile }[] {
  const paths = new Map<string, string>();
  for (const directory of directories) {
    for (const folder of dropInFolders(unit).map((name) => join(root, directory, name))) {
      for (const name of namesIn(folder)) {
        if (/^(?!(?:00-)?muster-|\.).*\.conf$/.test(name))
          paths.getOrInsert(name, join(folder, name));
      }
    }
  }
  return [...paths.values()].map((path) => ({ path, file: readDropIn(path) }));
}

/** Finds the host's drop-ins that replace settings of these units of muster. */
export function findOverridingDropIns(units: readonly string[], root = '/'): OverridingDropIn[] {
  const existing = new Set(directories.flatMap((directory) => namesIn(join(root, directory))));
  return units
    .filter((unit) => dropInFolders(unit).some((folder) => existing.has(folder)))
    .flatMap((unit) => {
      const written = readManagedUnitFile(join(root, 'run/systemd/system', unit));
      const own = tryParseUnitFile(written?.text) ?? { options: [] };
      return readHostDropIns(unit, root).flatMap(({ path, file }) => {
        const settings = overriddenSettings(own, file);
        return settings.length === 0 ? [] : { unit, path, settings };
      });
    });
}

/** Returns `a-b@1.service.d`, `a-b@.service.d` and `a-.service.d` for `a-b@1.service`. */
function dropInFolders(unit: string): string[] {
  const { prefix, type } = parseUnitName(unit);
  const prefixes = [...prefix.matchAll(/(?<=.)-/g)].map(
    ({ index }) => `${prefix.slice(0, index + 1)}.${type}`,
  );
  return [...new Set([unit, templateOrName(unit), ...prefixes.reverse()])].map(
    (name) => `${name}.d`,
  );
}

function namesIn(directory: string): string[] {
  return existsSync(directory) ? (tryOrNull(() => readdirSync(directory)) ?? []) : [];
}

/** systemd skips a malformed line, so the options before it still count. */
function readDropIn(path: string): UnitFile {
  const options: UnitOption[] = [];
  succeeds(() => {
    for (const option of optionsWithLineNumbers(readFileSync(path, 'utf8'))) options.push(option);
  });
  return { options };
}
