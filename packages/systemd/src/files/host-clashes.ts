import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { readConfinedMark } from '@muster/core/confinement/mark';
import {
  hasProjectPrefix,
  projectNamePrefix,
  projectServiceName,
} from '@muster/core/confinement/ownership';
import { unitOwnedDirectories } from '@muster/core/confinement/sandbox';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { healthCheckUnitPrefix, execUnitNamePrefix } from '../dbus/unit-names.ts';
import { readManagedUnitFile, timerDropInNames } from './unit-files.ts';

/* A confined project owns all names with its prefix, but the host may already use such names. */

/** The directories in which systemd looks for units. @see systemd.unit(5) */
const loadPath = [
  ...['system', 'system.control', 'system.attached'].flatMap((name) => [
    `etc/systemd/${name}`,
    `run/systemd/${name}`,
  ]),
  ...['transient', 'generator.early', 'generator', 'generator.late'].map((n) => `run/systemd/${n}`),
  ...['usr/local/lib', 'usr/lib', 'lib'].map((top) => `${top}/systemd/system`),
];

const dynamicUsers = { first: 61_184, last: 65_519 };

/**
 * Returns an error message if the host has a unit with the project's prefix, which the project
 * could start or read. A drop-in counts too, because it could undo the sandbox.
 * @param units - the project's units that are to be started or read. One of them may lack the prefix.
 */
export function findUnitWithProjectPrefix(
  project: string,
  units: readonly string[],
  root = '/',
): string | null {
  const isTaken = (name: string): boolean =>
    units.includes(name) || hasProjectPrefix(project, name);
  const found = unitPaths(root).find(
    (path) =>
      isTaken(basename(path, '.d')) &&
      readManagedUnitFile(path) === null &&
      !hasOnlyOwnDropIns(path),
  );
  if (found === undefined) return null;
  if (!hasProjectPrefix(project, basename(found)))
    return `this machine has ${found} of its own: rename the unit to ${projectNamePrefix(project)}NAME`;
  return `this machine has ${found} of its own, but names with ${projectNamePrefix(project)} belong to a sandboxed project: rename or remove it`;
}

/** Returns an error message if one of the units, or its template, is the host's and not muster's. */
export function findHostUnit(units: readonly string[], root = '/'): string | null {
  const names = new Set([...units, ...units.map(templateOrName)]);
  const found = unitPaths(root).find(
    (path) => names.has(basename(path)) && readManagedUnitFile(path) === null,
  );
  if (found === undefined) return null;
  return `this machine has ${found} of its own, whose journal only an admin may read`;
}

/** `musterctl data restore` keeps units from starting with a drop-in, which locks.sh writes. */
function hasOnlyOwnDropIns(path: string): boolean {
  const hasOnly = (names: readonly string[]): boolean =>
    pathsIn(path).every((file) => names.includes(basename(file)));
  if (path.endsWith('.timer.d')) return hasOnly(timerDropInNames);
  return path.endsWith('.service.d') && hasOnly(['muster-data-restore.conf']);
}

/** Returns an error message if systemd would hand a directory of the host to the project. */
export function findHostDirectoryConflict(
  project: string,
  directories: readonly string[],
  root = '/',
): string | null {
  if (directories.length === 0) return null;
  const taken = directories.find((path) => !isFreeOrDynamic(join(root, path)));
  if (taken !== undefined)
    return `this machine has ${taken} of its own: choose another directory, or have it moved away`;
  // Search the host's units too: another dynamic user's directory looks like the project's, and one
  // in /run may not exist yet.
  for (const path of unitPaths(root)) {
    const unit = basename(path, '.d');
    const isOwn = [projectNamePrefix(project), execUnitNamePrefix, healthCheckUnitPrefix].some(
      (own) => unit.startsWith(own),
    );
    if (isOwn || !unit.endsWith('.service')) continue;
    if (unit === projectServiceName(project) && isConfinedFile(path, project)) continue;
    const files = path.endsWith('.d') ? pathsIn(path) : [path];
    const named = files.flatMap((file) => directoriesIn(file, unit, project));
    const used = directories.find((directory) => named.includes(directory));
    if (used !== undefined) return `${unit} uses ${used} on this machine: choose another directory`;
  }
  return null;
}

/**
 * Returns an error message if a directory with the project's bare name is older than its limits.
 * That name is not reserved, so a removed unit may have left it. The owner does not tell, because
 * systemd reuses the ids of dynamic users.
 * @param times - when the project got its limits, and this machine's time, in ms since the epoch
 */
export function findLeftoverDirectory(
  project: string,
  directories: readonly string[],
  { createdAt, now }: { readonly createdAt: number | undefined; readonly now: number },
  root = '/',
): string | null {
  const paths = directories
    .filter((path) => basename(path) === project)
    .flatMap((path) => [join(dirname(path), 'private', project), path]);
  if (createdAt === undefined || paths.length === 0) return null;
  // A directory that is created now would count as a leftover at the next start.
  if (now < createdAt && !paths.some((path) => existsSync(join(root, path))))
    return `this machine's clock is behind the time at which ${project} got its limits: correct the clock`;
  const old = paths.find((path) => {
    const found = lstatSync(join(root, path), { throwIfNoEntry: false });
    return found?.isDirectory() === true && isBornBefore(found.birthtimeMs, createdAt);
  });
  if (old === undefined) return null;
  return `${old} on this machine is older than the limits of ${project}, so it may hold another unit's data: have it moved away, and copied back with "cp -a" if the project may read it`;
}

function isBornBefore(birthMs: number, timeMs: number): boolean {
  // The time is 0 on a file system that does not record it.
  if (birthMs <= 0) return false;
  // mkfs.ext4 drops the fraction of the second, so the image of `DiskMax=` looks older than it is.
  const latestBirthMs = birthMs % 1000 === 0 ? birthMs + 999 : birthMs;
  return latestBirthMs < timeMs;
}

function isConfinedFile(path: string, project: string): boolean {
  return readConfinedMark(readManagedUnitFile(path)?.text ?? '')?.project === project;
}

/** Returns whether a path is unused, or is owned by a dynamic user or links into `private`. */
function isFreeOrDynamic(path: string): boolean {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return true;
  if (!found.isSymbolicLink())
    return found.uid >= dynamicUsers.first && found.uid <= dynamicUsers.last;
  const top = dirname(path);
  return resolve(top, readlinkSync(path)) === join(top, 'private', basename(path));
}

/** Returns the state, cache, log and runtime directories of a unit file, without subdirectories. */
function directoriesIn(path: string, unit: string, project: string): string[] {
  const isFile = statSync(path, { throwIfNoEntry: false })?.isFile() === true;
  const text = isFile ? readFileSync(path, 'utf8') : '';
  const file = text.includes(project) || unit.includes(project) ? tryParseUnitFile(text) : null;
  return (file === null ? [] : unitOwnedDirectories(unit, file)).flatMap(
    (each) => /^\/(?:run|var\/\w+)\/[^/:]+/.exec(each.replace(/["']/g, ''))?.[0] ?? [],
  );
}

function unitPaths(root: string): string[] {
  return loadPath.flatMap((directory) => pathsIn(join(root, directory)));
}

function pathsIn(directory: string): string[] {
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() !== true) return [];
  return readdirSync(directory).map((name) => `${directory}/${name}`);
}
