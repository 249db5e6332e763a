import { basename, resolve } from 'node:path';
import { projectNamePattern } from '@muster/core/model/project';
import { UsageError } from '@muster/core/runtime/command-errors';
import { parseProjectSettings } from '../directory/parse-settings.ts';
import { compareLocations } from '../directory/problems.ts';
import type { DirectoryProblem } from '../directory/problems.ts';
import { unitsOfGeneratedFiles } from '../directory/read-directory.ts';
import type { ParsedUnitDirectory } from '../directory/read-directory.ts';
import type { ComposeLayer } from './find-layers.ts';
import type { BuildMode } from './images.ts';
import { ComposeProject } from './load-project.ts';
import type { ComposeInputs } from './load-project.ts';
import { translateProject } from './translate-project.ts';
import type { Translation } from './translate-project.ts';
import { textOf, composeValueAtPath } from './values.ts';
import { reportUnsetVariables } from './variables.ts';

export interface ComposeDirectory extends ParsedUnitDirectory {
  readonly project: string;
  /** Nothing names the project, so it has the name of its folder. */
  readonly isNameGuessed: boolean;
  readonly translation: Translation;
  readonly problems: readonly DirectoryProblem[];
  readonly warnings: readonly DirectoryProblem[];
}

interface ReadOptions extends ComposeInputs {
  readonly project?: string;
  readonly buildMode: BuildMode;
}

/** Reads a Compose project as if it were a directory of unit files. It builds and stores nothing. */
export function readComposeDirectory(
  layers: readonly ComposeLayer[],
  options: ReadOptions,
): ComposeDirectory {
  const { name, isNameGuessed } = chooseName(layers, options);
  const project = new ComposeProject(name, layers, options);
  const { findings } = project;
  const environment = readSettings(project, layers).findLast(
    (each) => each.environment,
  )?.environment;
  const translation = translateProject(project, options.buildMode);
  const written = composeValueAtPath(project.top, 'name');
  if (written) {
    findings.attempt(() => textOf(written));
    reportUnsetVariables(written, findings, 'name');
  }
  for (const { override: path } of layers)
    if (path !== undefined && !layers.some(({ files }) => files.includes(path)))
      findings.warn({ path, line: 1 }, 'it is not read unless you name it, or its directory');
  return {
    project: name,
    ...(environment !== undefined && { environment }),
    units: unitsOfGeneratedFiles(translation.files, project.top.path),
    readFirstLayers: (count) =>
      readComposeDirectory(layers.slice(0, count), { ...options, project: name }),
    isNameGuessed,
    translation,
    problems: [...findings.problems.values()].sort(compareLocations),
    warnings: [...findings.warnings.values()].sort(compareLocations),
  };
}

function readSettings(project: ComposeProject, layers: readonly ComposeLayer[]) {
  const { report } = project.findings;
  return layers.flatMap(({ settings: path }) => {
    if (path === undefined) return [];
    const settings = parseProjectSettings(path, project.read(path).text, report);
    for (const { place } of settings.units.values())
      report({
        kind: 'unused',
        ...place,
        message: 'a Compose project takes no "units": remove it',
      });
    if (settings.build !== undefined) {
      const message = 'a Compose project takes "build" only in its services: remove it here';
      report({ kind: 'unused', ...settings.build.place, message });
    }
    if (typeof settings.images === 'object') {
      const message = 'the images of a Compose project are built on this computer: remove "images"';
      report({ kind: 'unused', ...settings.images.place, message });
    }
    return settings;
  });
}

function chooseName(layers: readonly ComposeLayer[], options: ReadOptions) {
  if (options.project !== undefined) return { name: options.project, isNameGuessed: false };
  const unnamed = new ComposeProject('', layers, options);
  const given =
    readSettings(unnamed, layers).findLast((each) => each.project)?.project ??
    composeValueAtPath(unnamed.top, 'name')?.text;
  const name = (given ?? basename(resolve(unnamed.folder)))
    .toLowerCase()
    .replaceAll('_', '-')
    .replace(/[^a-z0-9-]/g, '');
  if (projectNamePattern.test(name)) return { name, isNameGuessed: given === undefined };
  throw new UsageError(
    `"${name}" is no name for a project: write "name: NAME" with up to 63 of a-z, 0-9 and -`,
  );
}
