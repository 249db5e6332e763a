import { hash } from 'node:crypto';
import { basename, dirname, relative, sep } from 'node:path';
import {
  dockerfileSourceOf,
  escapeControls,
  getOrCreate,
  messageOf,
  neededImages,
  requestedPlatformOf,
  serializeUnitFile,
  templateOrName,
} from '@muster/core';
import type { Digest } from '@muster/core/files';
import { DirectoryError } from '@muster/project-files';
import type {
  DirectoryProblem,
  DirectoryUnit,
  OptionWithLocation,
  SelectedDeployment,
} from '@muster/project-files';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findImageContextProblems } from '../environments/environment-problems.ts';
import { diskSourceLocator, listDiskSource } from '../files/disk-listing.ts';
import { FileSourceError } from '../files/local-bundle.ts';
import type { LocalBundle } from '../files/local-bundle.ts';
import { readBundle } from '@muster/files/sources/read-bundle';
import { FileSourceReader } from '../files/source-reader.ts';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { findDockerfile, hashBuildContext, keptOutOfGit } from './build-context.ts';
import { buildImages, clusterPlatform } from './build-images.ts';

interface DockerfileOptions {
  /** Whether the units come from `sync`, which refuses Dockerfiles. */
  readonly isCommit: boolean;
  readonly mayBuild?: boolean;
  readonly rebuild?: boolean;
  readonly pull?: boolean;
}

/** One image, which is built once for all of its units. */
interface WantedImage {
  readonly dockerfile: string;
  readonly platform: string;
  readonly units: string[];
}

/** A bundle, or for an image that is not built yet a digest that stands in for it in the plan. */
type Image = LocalBundle | Digest;

/**
 * Replaces each `Image=build:PATH` with an `Image=oci:` that machines load from a bundle, so they
 * need to know nothing of builds, and an undo has the earlier image.
 * @returns the units, and the images by the absolute paths that the units name. These do not exist.
 */
export async function resolveDockerfileImages(
  context: CommandContext,
  selected: SelectedDeployment,
  options: DockerfileOptions,
): Promise<SelectedDeployment & { builtImages: Map<string, Image>; imageContexts: string[] }> {
  const { units } = selected;
  const problems = findDockerfileProblems(units, options.isCommit);
  if (problems.length > 0) throw new DirectoryError(problems);

  const wanted = new Map<string, WantedImage>();
  const replaced: DirectoryUnit[] = [];
  let ofCluster: Promise<string> | undefined;
  for (const unit of units) {
    const line = buildLineOf(unit);
    if (line === null) {
      replaced.push(unit);
      continue;
    }
    const folder = diskSourceLocator(true).folderOf(line.option.path);
    const dockerfile = findDockerfile(folder, line.source);
    const platform =
      requestedPlatformOf(neededImages(unit, unit.name)[0]?.pullArgs ?? []) ??
      (await (ofCluster ??= clusterPlatform(context, mixedClusterRemedy)));
    const path = `${dockerfile}.${platform.replace(/\W/g, '-')}`;
    getOrCreate(wanted, path, () => ({ dockerfile, platform, units: [] })).units.push(unit.name);
    replaced.push(withImage(unit, line.option, `oci:${relativePath(folder, path)}`));
  }

  const builtImages = new Map<string, Image>();
  for (const [path, image] of wanted)
    builtImages.set(path, await provideImage(context, selected, image, options));
  const imageContexts = [...wanted.values()].map(({ dockerfile }) => dirname(dockerfile));
  return { ...selected, units: replaced, builtImages, imageContexts };
}

const mixedClusterRemedy =
  'give each container with Image=build: a line such as PodmanArgs=--platform=linux/arm64, and select its machines with MachineMetadata=';

/** Checks that the Dockerfiles exist, and needs no cluster. */
export function findDockerfileProblems(
  units: readonly DirectoryUnit[],
  isCommit = false,
): DirectoryProblem[] {
  const problems = new Map<string, DirectoryProblem>();
  for (const { option, source } of units.flatMap((unit) => buildLineOf(unit) ?? [])) {
    const { path, line } = option;
    const message = isCommit
      ? 'sync builds no images: run "musterctl apply" in CI, or push the image there and name it in Image='
      : sourceProblem(path, source);
    if (message !== null) problems.set(`${path}:${line}`, { kind: 'invalid', path, line, message });
  }
  return [...problems.values()];
}

function sourceProblem(unitFile: string, source: string): string | null {
  const folder = diskSourceLocator(true).folderOf(unitFile);
  try {
    const path = relativePath(folder, findDockerfile(folder, source));
    return /[:"%$]/.test(path) ? `${path} has one of the characters :"%$, so rename it` : null;
  } catch (error) {
    if (error instanceof FileSourceError) return error.message;
    throw error;
  }
}

/** Gives a unit an image that passes all checks, for `lint`. */
export function withUnbuiltImage(unit: DirectoryUnit): DirectoryUnit {
  const line = buildLineOf(unit);
  return line === null ? unit : withImage(unit, line.option, 'localhost/not-built:1');
}

function buildLineOf(unit: DirectoryUnit): { option: OptionWithLocation; source: string } | null {
  const source = dockerfileSourceOf(unit);
  const option = unit.options.findLast(
    ({ section, name }) => section === 'Container' && name === 'Image',
  );
  return source === null || option === undefined ? null : { option, source };
}

function withImage(unit: DirectoryUnit, line: OptionWithLocation, value: string): DirectoryUnit {
  const options = unit.options.map((option) => (option === line ? { ...line, value } : option));
  return { ...unit, options, text: unit.text === null ? null : serializeUnitFile({ options }) };
}

function relativePath(folder: string, path: string): string {
  const inner = relative(folder, path).replaceAll(sep, '/');
  return inner.startsWith('../') ? inner : `./${inner}`;
}

async function provideImage(
  context: CommandContext,
  { project, environment, units }: SelectedDeployment,
  image: WantedImage,
  options: DockerfileOptions,
): Promise<Image> {
  const { terminal } = context;
  const name = relative('.', image.dockerfile);
  const label = `the image of ${name}`;
  const { key, files, envFiles } = await buildKeyOf(image);

  const [secret] = await keptOutOfGit(files.path, envFiles);
  if (secret !== undefined) {
    const remedy = `add ${secret} to .dockerignore, or !${secret} if the image is to have it`;
    throw new CommandFailedError(
      escapeControls(`${label} could get the secrets of ${secret}, which git ignores: ${remedy}`),
    );
  }
  const problems = environment && (await findImageContextProblems(environment, units, files));
  if (problems?.length) throw new DirectoryError(problems);

  const stored = options.rebuild ? null : await findEarlierBuild(context, image, key, label);
  if (stored !== null) return { ...stored, downloads: [key] };

  for (const path of envFiles) {
    const warning = `warning: ${label} may get the secrets of ${path}: add that to .dockerignore`;
    terminal.printError(escapeControls(warning));
  }
  if (!options.mayBuild) {
    terminal.printError(escapeControls(`${name} will be built for ${image.platform}.`));
    return key;
  }

  const flags = [`--file=./${basename(name)}`];
  if (options.rebuild) flags.push('--no-cache', ...(options.pull ? ['--pull'] : []));
  // The name becomes the image's tag on this computer.
  const service = name.slice(-100).match(/\w+/g)?.join('-') ?? 'image';
  const build = { service, source: name, flags };
  const { folders } = await buildImages(context, project ?? 'app', [
    { ...build, platform: image.platform, context: dirname(image.dockerfile) },
  ]);

  const progress = new TransferProgress(terminal);
  const reading = { label, progress, warn: (text: string) => terminal.printError(text) };
  const bundle = await readBundle(listDiskSource(folders.get(name) ?? ''), reading)
    .catch((cause: unknown) => {
      throw new CommandFailedError(escapeControls(messageOf(cause)), { cause });
    })
    .finally(() => progress.close());

  // If a file has changed during the build, it is not known which version the image has.
  const isKeyValid = (await buildKeyOf(image)).key === key;
  return { ...bundle, downloads: isKeyValid ? [key] : [] };
}

async function buildKeyOf({ dockerfile, platform }: WantedImage) {
  try {
    const { hash: ofFiles, ...found } = await hashBuildContext(dockerfile);
    return { key: hash('sha256', JSON.stringify(['Dockerfile', platform, ofFiles])), ...found };
  } catch (cause) {
    const text = `cannot read the context of ${dockerfile}: ${messageOf(cause)}`;
    throw new CommandFailedError(escapeControls(text), { cause });
  }
}

/**
 * Finds the bundle that the cluster has for a key. After `--rebuild` it has several, and the units
 * keep the one that they have. If that does not decide it, the image is built again.
 */
async function findEarlierBuild(
  { terminal, connect }: CommandContext,
  { units }: WantedImage,
  key: string,
  label: string,
): Promise<LocalBundle | null> {
  const reader = new FileSourceReader({ terminal, connect, isProject: true });
  const built = (await reader.storedBundles()).filter(
    ({ keepers, downloads }) => keepers.length > 0 && downloads.includes(key),
  );
  const names = new Set(units.map(templateOrName));
  const used = built.filter(({ usedBy }) => usedBy.some(({ unit }) => names.has(unit)));

  const [only, other] = used.length > 0 ? used : built;
  return only === undefined || other !== undefined ? null : reader.storedBundle(only.digest, label);
}
