import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { escapeControls } from '@muster/core/text/printable';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { lastOption, serializeUnitFile } from '@muster/core/unit-file/parser';
import type { ComposeClusterFacts } from '@muster/project-files/compose/load-project';
import type { ComposeDirectory } from '@muster/project-files/compose/read-compose';
import { composeTargetName, findLosses } from '@muster/project-files/compose/translate-project';
import type { Translation } from '@muster/project-files/compose/translate-project';
import { musterYamlFileName } from '@muster/project-files/directory/file-names';
import { DirectoryError, formatProblem } from '@muster/project-files/directory/problems';
import type { SelectedDeployment } from '@muster/project-files/environments/select-environment';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { diskSourceLocator, listDiskSource } from '../files/disk-listing.ts';
import type { FileSourceLocator } from '@muster/files/sources/listing';
import { readBundle } from '@muster/files/sources/read-bundle';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { FileSourceReader } from '../files/source-reader.ts';
import { confirm } from '@muster/cli-base/output/confirm';
import { buildImages } from './build-images.ts';
import { describePrivateFiles } from './private-files.ts';
import { UnitImages } from './unit-images.ts';
import type { PullOptions } from './unit-images.ts';

interface PrepareOptions extends PullOptions {
  readonly writeUnits?: boolean;
  /** Where shipped files are, unless that is the local disk. */
  readonly origin?: FileSourceLocator | undefined;
}

interface Reading {
  readonly directory: ComposeDirectory;
  readonly selected: SelectedDeployment;
}

/**
 * Translates a Compose project with what the cluster knows of it, and builds and pins its images.
 * @param read - is called again whenever more is known
 * @returns the units, the secrets that they name, and where their files are
 */
export async function prepareComposeDeployment(
  context: CommandContext,
  read: (facts: ComposeClusterFacts) => Reading,
  options: PrepareOptions,
) {
  const { terminal } = context;
  let reading = read({});
  const { project, isNameGuessed } = reading.directory;
  const prefix = reading.selected.environment?.prefix ?? '';
  const images = new UnitImages(context, options);
  const deployed = await readDeployedFiles(images, reading.directory, prefix);
  if (deployed.size > 0) reading = read({ deployed });
  const facts = { deployed, hasSameSecrets: hasSameSecrets(reading.directory, deployed) };
  if (facts.hasSameSecrets && reading.directory.problems.length > 0) reading = read(facts);
  assertValid(reading.directory);
  if (isNameGuessed) await confirmName(context, project, options);
  const built = await buildWithoutPrivateFiles(context, reading.directory, deployed.size > 0);
  await images.choosePins(reading.selected, composeTargetName(prefix + project));
  const imageVolumes = await inspectImages(images, reading, built.volumes, options);
  if (imageVolumes.size > 0) reading = read({ ...facts, imageVolumes });
  assertValid(reading.directory);
  const { translation, warnings } = reading.directory;
  const target = deployed.get(composeTargetName(project));
  const losses = target === undefined ? [] : findLosses(target, translation).map(escapeControls);
  if (losses.length > 0 && !options.force)
    throw new CommandFailedError(losses.map((each) => `${each}, or say --force`).join('\n'));
  for (const loss of losses) terminal.printError(`warning: ${loss}`);
  for (const warning of warnings) terminal.printError(`warning: ${formatProblem(warning)}`);
  if (options.writeUnits)
    for (const path of writeUnits(translation, built.folders))
      terminal.printError(escapeControls(`Wrote ${path}`));
  const files = [...translation.files.values()];
  const secrets = files.flatMap((unit) => [...unit.secrets]);
  return {
    ...reading.selected,
    units: reading.selected.units.map((unit) => images.pinned(unit)),
    secrets: new Map(secrets.map(([name, value]) => [prefix + name, value])),
    composeVariables: [...translation.project.variableNames],
    origin: composeSourceLocator(translation, options.origin, built.folders),
  };
}

/** A deployed project is built before it is refused, to see whether the cluster has that image already. */
async function buildWithoutPrivateFiles(
  context: CommandContext,
  { project, translation: { builds } }: ComposeDirectory,
  isDeployed: boolean,
) {
  const { terminal, connect } = context;
  const reader = new FileSourceReader({ terminal, connect, isProject: true });
  const built = isDeployed ? await buildImages(context, project, builds) : null;
  const isStored = async (folder: string | undefined): Promise<boolean> => {
    if (folder === undefined) return false;
    const progress = new TransferProgress(terminal);
    const reading = { label: 'the image', progress, warn: () => {} };
    const image = await readBundle(listDiskSource(folder), reading).finally(() => progress.close());
    return (await reader.storedBundles()).some(({ digest }) => digest === image.manifest.digest);
  };
  const refusals: string[] = [];
  for (const build of builds) {
    const refusal = await describePrivateFiles(build.service, build);
    if (refusal !== null && !(await isStored(built?.folders.get(build.source))))
      refusals.push(refusal);
  }
  if (refusals.length > 0) throw new CommandFailedError(refusals.join('\n'));
  return built ?? buildImages(context, project, builds);
}

/** The name of a secret stands for its value, so the deployed files show whether one has changed. */
function hasSameSecrets(
  { translation }: ComposeDirectory,
  deployed: NonNullable<ComposeClusterFacts['deployed']>,
): boolean {
  const lines = [...deployed.values()].flatMap(({ options }) => options);
  const names = [...translation.files.values()].flatMap((unit) => [...unit.secrets.keys()]);
  return (
    deployed.size > 0 && names.every((name) => lines.some(({ value }) => value.includes(name)))
  );
}

function assertValid({ problems }: ComposeDirectory): void {
  if (problems.length > 0) throw new DirectoryError(problems, 'Compose files');
}

/** Returns the stored files of a project, by their names without the environment's prefix. */
async function readDeployedFiles(images: UnitImages, directory: ComposeDirectory, prefix: string) {
  const { project, translation } = directory;
  const services = [...translation.project.services.keys()].flatMap((name) => [
    `${project}-${name}.service`,
    `${project}-${name}@.service`,
  ]);
  const names = [composeTargetName(project), ...services].map((name) => prefix + name);
  await images.readDeployed(names).catch((error: unknown) => {
    // A mistake in the file is reported even without a cluster.
    assertValid(directory);
    throw error;
  });
  return new Map([...images.deployed].map(([name, file]) => [name.slice(prefix.length), file]));
}

async function confirmName(
  { terminal }: CommandContext,
  project: string,
  { origin }: PrepareOptions,
): Promise<void> {
  if (!terminal.canPrompt || origin !== undefined)
    throw new UsageError(
      'the project has no name: write "name: NAME" into the Compose file, or say --project NAME',
    );
  await confirm(
    terminal,
    {},
    `Name the project ${project}, after its folder? Under another name, its volumes start empty. With "name: ${project}" in the Compose file, you are not asked.`,
  );
}

/**
 * Pulls the images that are to be pinned, and returns the `VOLUME` paths that each service keeps.
 * A project without other data keeps none, because they would end its failovers unasked.
 */
async function inspectImages(
  images: UnitImages,
  { directory, selected }: Reading,
  builtVolumes: ReadonlyMap<string, readonly string[]>,
  options: PullOptions,
): Promise<Map<string, readonly string[]>> {
  const near = composeTargetName(selected.project ?? directory.project);
  const isSticky = selected.units.some(({ name, text }) => unitFactsOf(name, text).isSticky);
  const volumes = new Map<string, readonly string[]>();
  for (const unit of selected.units) {
    const service = lastOption(unit, 'X-Compose', 'Service');
    if (service === null || unit.text === null) continue;
    const keepsData = isSticky && !unitFactsOf(unit.name, unit.text).mayLoseData;
    const pull = options.pull === true || lastOption(unit, 'Container', 'Pull') === 'newer';
    if (!keepsData && !pull) continue;
    const source = lastOption(unit, 'Container', 'Image')?.replace(/^oci:/, '') ?? '';
    const paths =
      builtVolumes.get(source) ?? (await images.describe(unit, { pull, near }))[0]?.volumes;
    if (keepsData && paths?.length) volumes.set(service, paths);
  }
  return volumes;
}

/** Finds built images, and begins the relative paths of all layers at the first file. */
export function composeSourceLocator(
  { project }: Translation,
  files = diskSourceLocator(true),
  images: ReadonlyMap<string, string> = new Map(),
): FileSourceLocator {
  return {
    folderOf: () => files.folderOf(project.top.path),
    find: (folder, source) => {
      const image = images.get(source);
      if (image === undefined) return files.find(folder, source);
      return { path: resolve(folder, source), listing: listDiskSource(image) };
    },
  };
}

/** Writes the units beside the Compose file, where their relative paths mean the same. */
function writeUnits(
  { project, files }: Translation,
  images: ReadonlyMap<string, string>,
): string[] {
  const pathOf = (name: string): string => join(project.folder, name);
  const texts = new Map([...files].map(([name, unit]) => [name, serializeUnitFile(unit)]));
  if (!existsSync(pathOf(musterYamlFileName)))
    texts.set(musterYamlFileName, `project: ${project.name}\n`);
  const paths = [...texts.keys(), ...images.keys()].map(pathOf);
  const taken = paths.filter((path) => existsSync(path));
  if (taken.length > 0)
    throw new CommandFailedError(
      escapeControls(`nothing was written: first remove ${taken.join(' ')}`),
    );
  for (const [source, folder] of images) cpSync(folder, pathOf(source), { recursive: true });
  for (const [name, text] of texts) writeFileSync(pathOf(name), text);
  return paths;
}
