import { basename, dirname, resolve } from 'node:path';
import { maxProjectUnits } from '@muster/core/model/project';
import { dockerfileSourceOf } from '@muster/core/quadlet/images';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { findComposeLayers } from '@muster/project-files/compose/find-layers';
import type { ComposeClusterFacts } from '@muster/project-files/compose/load-project';
import type {
  BuilderSettings,
  BuildSettings,
  ImageSettings,
} from '@muster/project-files/directory/build-settings';
import { diskFileReader } from '@muster/project-files/directory/disk-tree';
import type { FileSystemReader } from '@muster/project-files/directory/file-tree';
import { locationOfMergedLine } from '@muster/project-files/directory/merge-options';
import { DirectoryError } from '@muster/project-files/directory/problems';
import {
  markDirtyIfSourcesChanged,
  readCheckedOutCommit,
} from '@muster/project-files/directory/read-commit';
import { readUnitDirectories } from '@muster/project-files/directory/read-directory';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import { ignoredSubdirectoryWarnings } from '@muster/project-files/directory/subdirectory-hint';
import { selectDeployment } from '@muster/project-files/environments/select-environment';
import type { SelectedDeployment } from '@muster/project-files/environments/select-environment';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { BuildRequest, ProjectBuild } from '@muster/artifacts/builds/project-build';
import { pinQuadletImages } from '@muster/artifacts/compose/unit-images';
import type { PullOptions } from '@muster/artifacts/compose/unit-images';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { assertProtectedLikeProduction } from '@muster/artifacts/environments/check-cluster';
import {
  findEnvironmentProblems,
  findImageContextProblems,
  scannedEntriesOf,
} from '@muster/artifacts/environments/environment-problems';
import { ClusterDownloads } from '@muster/artifacts/files/cluster-downloads';
import { XFilesDigestWriter } from '@muster/artifacts/files/files-resolver';
import type { FileSourceOptions } from '@muster/artifacts/files/source-reader';
import { findLineOfMessage } from '@muster/cli-base/output/line-of-message';
import { staleUnitsWarnings } from '@muster/new-project/application-inputs';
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
  options: PlanOptions & PullOptions,
): Promise<DesiredProject> {
  const { terminal, connect } = context;
  const tree = diskFileReader(paths);
  const folders = findComposeLayers(paths, tree)?.map(({ folder }) => folder) ?? paths;
  const [commit, selected] = await Promise.all([
    readCheckedOutCommit(folders),
    readDeployment(context, paths, options, { tree }),
  ]);
  const { project, units } = selected;
  const { mayDownload = false } = options;
  const clusterDownloads =
    project !== null && new ClusterDownloads({ project, units, terminal, connect, mayDownload });
  const reading = { terminal, connect, ...(clusterDownloads && { clusterDownloads }) };
  const change = await buildDesiredProject(selected, commit, options, reading);
  if (commit === null) return change;
  const sources = [...(change.sourcePaths ?? []), ...(selected.dockerfileFolders ?? [])];
  return withCommit(change, await markDirtyIfSourcesChanged(commit, folders[0] ?? '.', sources));
}

type Commit = NonNullable<ProjectApplyRequest['commit']>;

function withCommit({ build, ...change }: DesiredProject, commit: Commit): DesiredProject {
  return {
    ...change,
    request: { ...change.request, commit },
    ...(build && { build: async (signal) => withCommit(await build(signal), commit) }),
  };
}

type ProjectBuilds = Pick<BuildRequest, 'settings' | 'images' | 'layers'>;

type Deployment = SelectedDeployment &
  Pick<DesiredProject, 'secrets'> &
  Pick<FileSourceOptions, 'origin' | 'builtImages'> & {
    readonly build?: ProjectBuilds;
    /** The folders of the Dockerfiles that `Image=build:` names. */
    readonly dockerfileFolders?: readonly string[];
    /** The names that Compose files have looked up in musterctl's environment. */
    readonly composeVariables?: readonly string[];
    /** The names of the overlays and of the active Compose profiles. */
    readonly overlays?: readonly string[];
    /** Says where the units have not followed their application. These are printed already. */
    readonly warnings?: readonly string[];
  };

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
    if (source.origin === undefined)
      for (const warning of ignoredSubdirectoryWarnings(paths))
        context.terminal.printError(warning);
    const warnings = staleUnitsWarnings(paths, tree);
    const selected = selectDeployment(directory, options, paths, tree);
    if (warnings.length > 0 && options.force !== true) {
      const { assertCommandsFollowed } = await import('@muster/new-project/changed-commands');
      const prefix = selected.environment?.prefix ?? '';
      await assertCommandsFollowed(context.connect(), {
        paths,
        tree,
        prefix,
        units: directory.units,
      });
    }
    for (const warning of warnings) context.terminal.printError(warning);
    const deployment = await withBuilds(context, selected, directory, {
      ...options,
      ...source,
      paths,
    });
    const units = await pinQuadletImages(context, deployment, options);
    return { ...deployment, ...source, warnings, units, overlays: overlayNames(paths.slice(1)) };
  }
  // A Compose file could read this process's variables, and have them quoted in an error.
  if (source.origin?.isUntrusted === true)
    throw new CommandFailedError(
      'a deployer cannot sync a Compose file, because a sandboxed project has no containers: write unit files, or sync as an admin',
    );
  // Other projects start faster without the YAML library.
  const { readComposeDirectory } = await import('@muster/project-files/compose/read-compose');
  const { prepareComposeDeployment } = await import('@muster/artifacts/compose/prepare-deployment');
  const buildMode = source.origin === undefined ? 'build' : 'refuse';
  const { environment } = context;
  let profiles: readonly string[] = [];
  const read = (facts: ComposeClusterFacts) => {
    const directory = readComposeDirectory(layers, {
      ...options,
      ...facts,
      tree,
      environment,
      buildMode,
    });
    profiles = [...directory.translation.project.profiles];
    return { directory, selected: selectDeployment(directory, options, paths, tree) };
  };
  const prepared = await prepareComposeDeployment(context, read, { ...options, ...source });
  const files = overlayNames([...(layers[0]?.files.slice(1) ?? []), ...paths.slice(1)]);
  return { ...prepared, overlays: [...files, ...profiles.map((name) => `--profile ${name}`)] };
}

/** An overlay is known by its last component, which is the same in every checkout and in a sync. */
function overlayNames(paths: readonly string[]): string[] {
  return paths.map((path) => basename(resolve(path)));
}

/** Adds what machines have to build, and the images that this computer builds. */
async function withBuilds(
  context: CommandContext,
  selected: SelectedDeployment,
  { build: settings, images }: { build?: BuildSettings; images?: ImageSettings },
  options: PlanOptions & Pick<FileSourceOptions, 'origin'> & { readonly paths: readonly string[] },
): Promise<Deployment> {
  const build = { settings, layers: options.paths };
  if (selected.units.every((unit) => dockerfileSourceOf(unit) === null))
    return { ...selected, ...(settings && { build }) };

  const { resolveDockerfileImages } = await import('@muster/artifacts/compose/dockerfile-images');
  const { wantedImages: wanted, ...resolved } = await resolveDockerfileImages(context, selected, {
    ...options,
    isOnCluster: images !== undefined,
  });
  return {
    ...selected,
    ...resolved,
    dockerfileFolders: wanted.map(({ dockerfilePath }) => dirname(dockerfilePath)),
    ...(settings && { build }),
    ...(images && { build: { ...build, images: { settings: images, wanted } } }),
  };
}

/**
 * Builds the project request for parsed directories, and reads the sources that units name. It never
 * runs `build:`, which is left to the `build` of the result.
 */
export async function buildDesiredProject(
  directory: Deployment,
  commit: Commit | null,
  options: PlanOptions,
  reading: Omit<FileSourceOptions, 'isProject'>,
): Promise<DesiredProject> {
  const flags = { ...projectRequestFlags(options, directory.overlays), ...(commit && { commit }) };
  const { project, units, origin, builtImages } = directory;
  if (project === null) {
    throw new UsageError(
      'the project has no name: write "project: NAME" into muster.yaml, or say --project NAME',
    );
  }
  if (units.length > maxProjectUnits) {
    throw new CommandFailedError(
      `${project} has ${units.length} units, and a project can have ${maxProjectUnits}: divide it`,
    );
  }

  const files = {
    ...reading,
    ...(origin && { origin }),
    ...(builtImages && { builtImages }),
    isProject: true,
    project,
    force: options.force === true,
  };
  const named = { ...directory, project };
  if (directory.build === undefined) return bindProject(named, flags, files, null);

  const { ProjectBuild } = await import('@muster/artifacts/builds/project-build');
  // A sync would take the new output for the same commit to be a change by hand.
  const reuse = { rebuild: options.rebuild === true, allowsAnyOsRelease: origin !== undefined };
  const request = { ...withCommitVariable(directory.build, commit), project, units, ...reuse };
  const build = await ProjectBuild.open(request, files);
  const unitsWithBuildKeys = async () => requestedUnits(await build.unitsWithKeys());
  const change = { ...(await bindProject(named, flags, files, build)), unitsWithBuildKeys };
  if (build.unbuilt.length === 0) return change;
  await build.assertImagesCanBeBuilt();

  const run = async (signal: AbortSignal): Promise<DesiredProject> => {
    await build.run(signal);
    return bindProject(named, flags, files, build);
  };
  return { ...change, build: run };
}

/**
 * Gives a build `MUSTER_COMMIT` if `variables:` has that very name. As a part of the command or the
 * arguments it is in the key of the output, so each commit is built anew.
 */
function withCommitVariable(build: ProjectBuilds, commit: Commit | null): ProjectBuilds {
  if (commit === null) return build;
  // A checkout may abbreviate the id to more digits than a sync, and both must get the same key.
  const assignment = `MUSTER_COMMIT=${commit.id.replace(/^([0-9a-f]{7})[0-9a-f]*/, '$1')}`;
  const isWanted = ({ variables }: BuilderSettings) => variables.includes('MUSTER_COMMIT');
  let { settings, images } = build;
  if (settings && isWanted(settings))
    settings = { ...settings, command: `export ${assignment}; ${settings.command}` };
  if (images && isWanted(images.settings)) {
    const args = [...images.settings.args, assignment];
    images = { ...images, settings: { ...images.settings, args } };
  }
  return { ...build, settings, images };
}

async function bindProject(
  directory: Deployment & { readonly project: string },
  flags: ProjectApplyRequest,
  files: FileSourceOptions,
  build: ProjectBuild | null,
): Promise<DesiredProject> {
  const { project, units, environment, builtImages, secrets } = directory;
  const binder = build?.newBinder() ?? new XFilesDigestWriter(files);
  const bound: DirectoryUnit[] = [];
  for (const unit of units) bound.push(await binder.unit(unit));
  const bundles = binder.finish();

  const shipped = build?.shipped ?? null;
  const imageSources = build?.imageSources ?? [];
  if (environment !== null) {
    const problems = await findEnvironmentProblems(environment, units, binder, shipped);
    for (const bundle of imageSources) {
      const scanned = { path: bundle.path ?? '', entries: scannedEntriesOf(bundle) };
      problems.push(...(await findImageContextProblems(environment, units, scanned)));
    }
    if (problems.length > 0) throw new DirectoryError(problems);
    if (files.connect !== null)
      await assertProtectedLikeProduction(files.connect(), environment, units);
  }

  const images = [...(builtImages?.values() ?? [])].filter((each) => typeof each === 'string');
  return {
    project,
    request: { units: requestedUnits(bound), ...flags },
    locator: directoryLocator(bound),
    unbuilt: new Set([...(build?.unbuilt ?? []), ...images]),
    toDownload: new Set(files.clusterDownloads?.placeholders),
    sourcePaths: [...bundles.values(), shipped?.bundle, ...imageSources].flatMap(
      (each) => each?.path ?? [],
    ),
    ...(bundles.size > 0 && { bundles }),
    ...(secrets && { secrets }),
  };
}

export function requestedUnits(
  units: readonly DirectoryUnit[],
): NonNullable<ProjectApplyRequest['units']> {
  return units.map(({ name, text, desiredState, isCounted, startHint }) => ({
    name,
    desiredState,
    ...(text === null ? {} : { file: text }),
    ...(isCounted ? { isCounted } : {}),
    ...(startHint && { startHint }),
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
