import { dockerfileSourceOf, maxProjectUnits, templateOf } from '@muster/core';
import {
  DirectoryError,
  diskFileReader,
  findComposeLayers,
  locationOfMergedLine,
  markDirtyIfSourcesChanged,
  readCheckedOutCommit,
  readUnitDirectories,
  selectDeployment,
} from '@muster/project-files';
import type {
  ComposeClusterFacts,
  DirectoryUnit,
  FileSystemReader,
  SelectedDeployment,
} from '@muster/project-files';
import type { ProjectApplyRequest } from '@muster/protocol';
import { CommandFailedError, UsageError } from '../args/errors.ts';
import { pinQuadletImages } from '../compose/unit-images.ts';
import type { CommandContext } from '../connection/context.ts';
import { assertProtectedLikeProduction } from '../environments/check-cluster.ts';
import { findEnvironmentProblems } from '../environments/environment-problems.ts';
import { XFilesDigestWriter } from '../files/files-resolver.ts';
import type { FileSourceOptions } from '../files/source-reader.ts';
import { findLineOfMessage } from '../units/verify-unit.ts';
import { unknownLocation } from './located-plan.ts';
import type { SourceLineMapper } from './located-plan.ts';
import { diffOptionValues } from './option-lines.ts';
import type { DesiredProject } from './plan-project.ts';
import { projectRequestFlags } from './project-options.ts';
import type { PlanOptions } from './project-options.ts';

/** Reads a project's files and their git commit, and builds the project request for them. */
export async function readDesiredProject(
  context: CommandContext,
  paths: readonly string[],
  options: PlanOptions,
): Promise<DesiredProject> {
  const { terminal, connect } = context;
  const tree = diskFileReader(paths);
  const folders = findComposeLayers(paths, tree)?.map(({ folder }) => folder) ?? paths;
  const [commit, selected] = await Promise.all([
    readCheckedOutCommit(folders),
    readDeployment(context, paths, options, { tree }),
  ]);
  const change = await buildDesiredProject(selected, commit, options, { terminal, connect });
  if (commit === null || change.bundles === undefined) return change;
  const sources = [...change.bundles.values()].flatMap(({ path }) => path ?? []);
  const marked = await markDirtyIfSourcesChanged(commit, folders[0] ?? '.', sources);
  return { ...change, request: { ...change.request, commit: marked } };
}

type Deployment = SelectedDeployment &
  Pick<DesiredProject, 'secrets' | 'question'> &
  Pick<FileSourceOptions, 'origin' | 'builtImages'>;

/**
 * Reads unit directories or Compose files, and applies `--project` and `--env`.
 * @param source - has an `origin` if the files are those of a commit
 */
export async function readDeployment(
  context: CommandContext,
  paths: readonly string[],
  options: PlanOptions,
  { tree, ...source }: { readonly tree: FileSystemReader } & Pick<FileSourceOptions, 'origin'>,
): Promise<Deployment> {
  const layers = findComposeLayers(paths, tree);
  if (layers === null) {
    if (options.profile ?? options.writeUnits)
      throw new UsageError('--profile and --write-units need a Compose file: name it');
    const directory = await readUnitDirectories(paths, tree);
    let selected: Deployment = selectDeployment(directory, options, paths, tree);
    if (selected.units.some((unit) => dockerfileSourceOf(unit) !== null)) {
      const { resolveDockerfileImages } = await import('../compose/dockerfile-images.ts');
      const isCommit = source.origin !== undefined;
      selected = await resolveDockerfileImages(context, selected, { ...options, isCommit });
    }
    return {
      ...selected,
      ...source,
      units: await pinQuadletImages(context, selected, options),
    };
  }
  // Other projects start faster without the YAML library.
  const { readComposeDirectory } = await import('@muster/project-files/read-compose');
  const { prepareComposeDeployment } = await import('../compose/prepare-deployment.ts');
  const buildMode = source.origin === undefined ? 'build' : 'refuse';
  const { environment } = context;
  const read = (facts: ComposeClusterFacts) => {
    const directory = readComposeDirectory(layers, {
      ...options,
      ...facts,
      tree,
      environment,
      buildMode,
    });
    return { directory, selected: selectDeployment(directory, options, paths, tree) };
  };
  return prepareComposeDeployment(context, read, { ...options, ...source });
}

/** Builds the project request for parsed directories, and reads the sources that units name. */
export async function buildDesiredProject(
  directory: Deployment,
  commit: NonNullable<ProjectApplyRequest['commit']> | null,
  options: PlanOptions,
  reading: Omit<FileSourceOptions, 'isProject'>,
): Promise<DesiredProject> {
  const flags = projectRequestFlags(options);
  const { project, environment, origin, builtImages, secrets, question } = directory;
  if (project === null) {
    throw new UsageError(
      'the project has no name: write "project: NAME" into muster.yaml, or say --project NAME',
    );
  }
  if (directory.units.length > maxProjectUnits) {
    throw new CommandFailedError(
      `${project} has ${directory.units.length} units, and a project can have ${maxProjectUnits}: divide it`,
    );
  }
  const binder = new XFilesDigestWriter({
    ...reading,
    ...(origin && { origin }),
    ...(builtImages && { builtImages }),
    isProject: true,
  });
  const bound: DirectoryUnit[] = [];
  for (const unit of directory.units) bound.push(await binder.unit(unit));
  const bundles = binder.finish();
  if (environment !== null) {
    const problems = await findEnvironmentProblems(environment, directory.units, binder);
    if (problems.length > 0) throw new DirectoryError(problems);
    if (reading.connect !== null)
      await assertProtectedLikeProduction(reading.connect(), environment, directory.units);
  }
  const request = {
    units: requestedUnits(bound),
    ...flags,
    ...(commit === null ? {} : { commit }),
  };
  const change = {
    project,
    request,
    locator: directoryLocator(bound),
    ...(secrets && { secrets }),
    ...(question !== undefined && { question }),
  };
  return bundles.size === 0 ? change : { ...change, bundles };
}

export function requestedUnits(
  units: readonly DirectoryUnit[],
): NonNullable<ProjectApplyRequest['units']> {
  return units.map(({ name, text, desiredState, isCounted }) => ({
    name,
    desiredState,
    ...(text === null ? {} : { file: text }),
    ...(isCounted ? { isCounted } : {}),
  }));
}

function directoryLocator(units: readonly DirectoryUnit[]): SourceLineMapper {
  const byName = new Map(units.map((unit) => [unit.name, unit]));
  // An instance that is not in the directory, such as one added by hand, maps to its template.
  const find = (name: string): DirectoryUnit | undefined =>
    byName.get(name) ?? byName.get(templateOf(name) ?? '');
  return {
    ofLine: (name, line) => {
      const unit = find(name);
      return unit === undefined ? unknownLocation : locationOfMergedLine(unit, line);
    },
    ofMessage: (name, message) => {
      const { options = [], path = null } = find(name) ?? {};
      // Pass option indexes as line numbers, because real line numbers repeat across merged files.
      const indexed = options.map((option, line) => ({ ...option, line }));
      return options[findLineOfMessage(message, indexed) ?? -1] ?? { path, line: null };
    },
    ofOption: (unit, { section, name, before, after }) => {
      const { start, come } = diffOptionValues(before, after);
      const all = find(unit)?.options.filter(
        (each) => each.section === section && each.name === name,
      );
      const first = come.length === 0 ? undefined : all?.[start];
      return first === undefined ? unknownLocation : { path: first.path, line: first.line };
    },
  };
}
