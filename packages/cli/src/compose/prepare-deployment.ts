import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { escapeControls, serializeUnitFile } from '@muster/core';
import {
  composeTargetName,
  findLosses,
  formatProblem,
  musterYamlFileName,
} from '@muster/project-files';
import type { ComposeDirectory, SelectedDeployment, Translation } from '@muster/project-files';
import { CommandFailedError, UsageError } from '../args/errors.ts';
import type { CommandContext } from '../connection/context.ts';
import { diskSourceLocator, listDiskSource } from '../files/disk-listing.ts';
import type { FileSourceLocator } from '../files/listing.ts';
import { confirm } from '../output/confirm.ts';
import { buildImages } from './build-images.ts';

interface PrepareOptions {
  readonly force?: boolean;
  readonly writeUnits?: boolean;
  /** Where shipped files are, unless that is the local disk. */
  readonly origin?: FileSourceLocator | undefined;
}

/**
 * Checks a Compose project against its deployed version, and builds its images.
 * @returns the secrets that its units name, and where their files are
 */
export async function prepareComposeDeployment(
  context: CommandContext,
  { project, isNameGuessed, translation, warnings }: ComposeDirectory,
  { environment }: SelectedDeployment,
  options: PrepareOptions,
): Promise<{ secrets: Map<string, Uint8Array>; origin: FileSourceLocator }> {
  const { terminal } = context;
  if (isNameGuessed) {
    if (!terminal.canPrompt || options.origin !== undefined)
      throw new UsageError(
        'the project has no name: write "name: NAME" into the Compose file, or say --project NAME',
      );
    await confirm(
      terminal,
      {},
      `Name the project ${project}, after its folder? Under another name, its volumes start empty.`,
    );
  }
  const prefix = environment?.prefix ?? '';
  const deployed = await context.connect().unit(composeTargetName(prefix + project));
  const losses = deployed === null ? [] : findLosses(deployed, translation).map(escapeControls);
  if (losses.length > 0 && !options.force)
    throw new CommandFailedError(losses.map((each) => `${each}, or say --force`).join('\n'));
  for (const loss of losses) terminal.printError(`warning: ${loss}`);
  const images = await buildImages(context, project, translation.builds);
  for (const warning of warnings) terminal.printError(`warning: ${formatProblem(warning)}`);
  if (options.writeUnits)
    for (const path of writeUnits(translation, images))
      terminal.printError(escapeControls(`Wrote ${path}`));
  const secrets = [...translation.files.values()].flatMap((unit) => [...unit.secrets]);
  return {
    secrets: new Map(secrets.map(([name, value]) => [prefix + name, value])),
    origin: composeSourceLocator(translation, options.origin, images),
  };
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
