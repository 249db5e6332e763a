import { hash } from 'node:crypto';
import { basename, isAbsolute, join, posix, relative, resolve, sep } from 'node:path';
import { dockerfileSourceOf, neededImages, requestedPlatformOf } from '@muster/core/quadlet/images';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import type { FileSourceLocator } from '@muster/files/sources/listing';
import type { OptionWithLocation } from '@muster/project-files/directory/merge-options';
import type { DirectoryProblem, FileLocation } from '@muster/project-files/directory/problems';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import { FileSourceError, MissingSourceError } from '../files/local-bundle.ts';
import { dockerfileNames } from './build-context.ts';

/** One image of `Image=build:`, which is built once for all of its units. */
export interface WantedImage {
  /** The first line that names it, and the folder in which its relative paths begin. */
  readonly place: FileLocation;
  readonly folder: string;
  readonly dockerfile: string;
  readonly context: string;
  readonly target: string | null;
  readonly platform: string;
  /** The first login that one of its units names. */
  authFile: string | null;
  /** Where the Dockerfile is on the disk or in the commit. */
  readonly dockerfilePath: string;
  /** The same path as the user would write it, and with the target for messages. */
  readonly displayName: string;
  readonly label: string;
  /** The absolute path under which the units name the image. It does not exist. */
  readonly outputPath: string;
  /** Names the image within its project, and is the same on each computer. */
  readonly outputName: string;
  readonly units: DirectoryUnit[];
}

interface LineContext {
  readonly origin: FileSourceLocator;
  /** Whether muster.yaml lets a machine build. */
  readonly isOnCluster: boolean;
  /** Returns the platform for a unit that names none. */
  readonly defaultPlatform: () => Promise<string>;
}

/**
 * Replaces each `Image=build:PATH` with an `Image=oci:` that machines load from a bundle, so they
 * need to know nothing of builds, and an undo has the earlier image.
 */
export async function replaceBuildLines(units: readonly DirectoryUnit[], context: LineContext) {
  const wanted = new Map<string, WantedImage>();
  const problems = new Map<string, DirectoryProblem>();
  const replaced: DirectoryUnit[] = [];
  for (const unit of units) {
    const found = buildLineOf(unit);
    if (found === null) {
      replaced.push(unit);
      continue;
    }
    const { option, written } = found;
    try {
      const image = await readLine(unit, option, written, context);
      const output = relativePath(image.folder, image.outputPath);
      const shared = wanted.getOrInsertComputed(image.outputPath, () => image);
      shared.units.push(unit);
      shared.authFile ??= image.authFile;
      replaced.push(withImage(unit, option, `oci:${output}`));
    } catch (error) {
      if (!(error instanceof FileSourceError)) throw error;
      const { path, line } = option;
      problems.set(`${path}:${line}`, { kind: 'invalid', path, line, message: error.message });
    }
  }
  return { units: replaced, wanted: [...wanted.values()], problems: [...problems.values()] };
}

/** Gives a unit an image that passes all checks, for `lint`. */
export function withUnbuiltImage(unit: DirectoryUnit): DirectoryUnit {
  const line = buildLineOf(unit);
  return line === null ? unit : withImage(unit, line.option, 'localhost/not-built:1');
}

function buildLineOf(unit: DirectoryUnit): { option: OptionWithLocation; written: string } | null {
  const written = dockerfileSourceOf(unit);
  const option = unit.options.findLast(
    ({ section, name }) => section === 'Container' && name === 'Image',
  );
  return written === null || option === undefined ? null : { option, written };
}

async function readLine(
  unit: DirectoryUnit,
  { path, line }: OptionWithLocation,
  written: string,
  { origin, isOnCluster, defaultPlatform }: LineContext,
): Promise<WantedImage> {
  const folder = origin.folderOf(path);
  const { source, options } = splitOptions(written, isOnCluster);
  const { dockerfile, dockerfilePath } = findDockerfile(origin, folder, source);
  const inner = relativePath(folder, dockerfilePath);
  if (/[:"%$]/.test(inner))
    throw new FileSourceError(`${inner} has one of the characters :"%$, so rename it`);

  const context = options.get('context') ?? posix.dirname(dockerfile);
  const target = options.get('target') ?? null;
  const contextPath = relativePath(dockerfilePath, origin.find(folder, context).path);
  const { pullArgs = [] } = neededImages(unit, unit.name)[0] ?? {};
  const platform = requestedPlatformOf(pullArgs) ?? (await defaultPlatform());
  const suffixes = [
    ...(options.has('context') ? [hash('sha256', contextPath).slice(0, 6)] : []),
    ...(target === null ? [] : [target]),
    platform.replace(/\W/g, '-'),
  ].join('.');
  const displayName = isAbsolute(dockerfilePath) ? relative('.', dockerfilePath) : dockerfilePath;
  return {
    place: { path, line },
    folder,
    dockerfile,
    context,
    target,
    platform,
    authFile: authFileOf(pullArgs),
    dockerfilePath,
    displayName,
    label: target === null ? displayName : `${displayName} (${target})`,
    outputPath: resolve(`${dockerfilePath}.${suffixes}`),
    outputName: `${inner}.${suffixes}`,
    units: [],
  };
}

/** Splits `PATH:context=FOLDER:target=STAGE`. */
function splitOptions(written: string, isOnCluster: boolean) {
  const [source = '', ...words] = written.split(/:(?=[a-z]+=)/);
  const options = new Map<string, string>();
  for (const word of words) {
    const [, key, value = ''] = /^(context|target)=(.+)$/.exec(word) ?? [];
    if (key === undefined || options.has(key) || (key === 'target' && /[^\w.-]/.test(value))) {
      throw new FileSourceError(
        `:${word} cannot follow the path: write build:PATH, and once each :context=FOLDER and :target=STAGE`,
      );
    }
    if (!isOnCluster)
      throw new FileSourceError(`:${key}= needs the line "images: cluster" in muster.yaml: add it`);
    options.set(key, value);
  }
  return { source, options };
}

/** The path names a Dockerfile, or its folder. If that file is a link, the link's place counts. */
function findDockerfile(origin: FileSourceLocator, folder: string, source: string) {
  const { path, listing } = origin.find(folder, source);
  const candidates =
    listing.fileName === null ? dockerfileNames.map((name) => posix.join(source, name)) : [source];
  for (const dockerfile of candidates) {
    try {
      origin.find(folder, dockerfile);
    } catch (error) {
      if (error instanceof MissingSourceError) continue;
      throw error;
    }
    const parent = origin.find(folder, posix.dirname(dockerfile)).path;
    return { dockerfile, dockerfilePath: join(parent, basename(dockerfile)) };
  }
  throw new FileSourceError(
    `${source} has neither a Dockerfile nor a Containerfile (${path || '.'}): correct the path, which begins at the file with this line`,
  );
}

function authFileOf(pullArgs: readonly string[]): string | null {
  const path = /(?:^| )--authfile[= ](\S+)/.exec(pullArgs.join(' '))?.[1];
  return path?.replace(/^%t/, '/run') ?? null;
}

function withImage(unit: DirectoryUnit, line: OptionWithLocation, value: string): DirectoryUnit {
  const options = unit.options.map((option) => (option === line ? { ...line, value } : option));
  return { ...unit, options, text: unit.text === null ? null : serializeUnitFile({ options }) };
}

function relativePath(folder: string, path: string): string {
  const inner = relative(folder, path).replaceAll(sep, '/');
  return inner.startsWith('../') ? inner : `./${inner}`;
}
