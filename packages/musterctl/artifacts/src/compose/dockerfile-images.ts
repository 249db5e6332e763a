import { hash } from 'node:crypto';
import { basename, dirname } from 'node:path';
import type { Digest } from '@muster/core/model/bundle';
import { messageOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { DirectoryError } from '@muster/project-files/directory/problems';
import type { SelectedDeployment } from '@muster/project-files/environments/select-environment';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findImageContextProblems } from '../environments/environment-problems.ts';
import { diskSourceLocator, listDiskSource } from '../files/disk-listing.ts';
import type { LocalBundle } from '../files/local-bundle.ts';
import type { FileSourceLocator } from '@muster/files/sources/listing';
import { readBundle } from '@muster/files/sources/read-bundle';
import { FileSourceReader } from '../files/source-reader.ts';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { hashBuildContext } from './build-context.ts';
import { buildImages, clusterPlatform } from './build-images.ts';
import { replaceBuildLines } from './dockerfile-lines.ts';
import type { WantedImage } from './dockerfile-lines.ts';
import { warnOfUnexposedPorts } from './exposed-ports.ts';
import { describePrivateFiles } from './private-files.ts';

interface DockerfileOptions {
  /** Set if the units come from a commit. */
  readonly origin?: FileSourceLocator;
  /** Whether a machine builds the images, instead of this computer. */
  readonly isOnCluster: boolean;
  readonly mayBuild?: boolean;
  readonly rebuild?: boolean;
  readonly pull?: boolean;
}

/** A bundle, or for an image that is not built yet a digest that stands in for it in the plan. */
type Image = LocalBundle | Digest;

const mixedClusterRemedy =
  'give each container with Image=build: a line such as PodmanArgs=--platform=linux/arm64, and select its machines with MachineMetadata=';

/**
 * Replaces the lines `Image=build:`, and builds their images here unless a machine is to do that.
 * @returns the units, all images, and those of this computer by the paths that the units name
 */
export async function resolveDockerfileImages(
  context: CommandContext,
  selected: SelectedDeployment,
  options: DockerfileOptions,
) {
  const { origin = diskSourceLocator(true), isOnCluster } = options;
  let platform: Promise<string> | undefined;
  const defaultPlatform = () => (platform ??= clusterPlatform(context, mixedClusterRemedy));
  const lines = { origin, isOnCluster, defaultPlatform };
  const { units, wanted, problems } = await replaceBuildLines(selected.units, lines);
  if (options.origin !== undefined && !isOnCluster) {
    const message =
      'sync deploys a Dockerfile only if a machine builds it: add the line "images: cluster" to muster.yaml';
    problems.push(...wanted.map(({ place }) => ({ kind: 'invalid', ...place, message }) as const));
  }
  if (problems.length > 0) throw new DirectoryError(problems);

  const builtImages = new Map<string, Image>();
  for (const image of isOnCluster ? [] : wanted)
    builtImages.set(image.outputPath, await provideImage(context, selected, image, options));
  return { units, wantedImages: wanted, builtImages };
}

async function provideImage(
  context: CommandContext,
  { project, environment, units }: SelectedDeployment,
  image: WantedImage,
  options: DockerfileOptions,
): Promise<Image> {
  const { terminal } = context;
  const name = image.displayName;
  const label = `the image of ${name}`;
  const { key, files } = await buildKeyOf(image);

  const problems = environment && (await findImageContextProblems(environment, units, files));
  if (problems?.length) throw new DirectoryError(problems);

  const stored = options.rebuild ? null : await findEarlierBuild(context, image, key, label);
  if (stored !== null) return { ...stored, downloads: [key] };

  const flags = [`--file=./${basename(name)}`];
  const refusal = await describePrivateFiles(name, { context: files.path, flags });
  if (refusal !== null) throw new CommandFailedError(refusal);
  if (!options.mayBuild) {
    terminal.printError(escapeControls(`${name} will be built for ${image.platform}.`));
    return key;
  }

  if (options.rebuild) flags.push('--no-cache', ...(options.pull ? ['--pull'] : []));
  // The name becomes the image's tag on this computer.
  const service = name.slice(-100).match(/\w+/g)?.join('-') ?? 'image';
  const build = { service, source: name, flags };
  const { folders } = await buildImages(context, project ?? 'app', [
    { ...build, platform: image.platform, context: dirname(image.dockerfilePath) },
  ]);

  const progress = new TransferProgress(terminal);
  const reading = { label, progress, warn: (text: string) => terminal.printError(text) };
  const bundle = await readBundle(listDiskSource(folders.get(name) ?? ''), reading)
    .catch((cause: unknown) => {
      throw new CommandFailedError(escapeControls(messageOf(cause)), { cause });
    })
    .finally(() => progress.close());
  await warnOfUnexposedPorts(terminal, bundle, image.units);

  // If a file has changed during the build, it is not known which version the image has.
  const isKeyValid = (await buildKeyOf(image)).key === key;
  return { ...bundle, downloads: isKeyValid ? [key] : [] };
}

async function buildKeyOf({ dockerfilePath: dockerfile, platform }: WantedImage) {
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
  const names = new Set(units.map(({ name }) => templateOrName(name)));
  const used = built.filter(({ usedBy }) => usedBy.some(({ unit }) => names.has(unit)));

  const [only, other] = used.length > 0 ? used : built;
  return only === undefined || other !== undefined ? null : reader.storedBundle(only.digest, label);
}
