import { sourcesMountPoint } from '@muster/builds/run-builder';
import { sourcesForArchitecture, sourcesWithDigests } from '@muster/core/files/bundle-lines';
import { fileSourceName, readFileSources } from '@muster/core/files/sources';
import type { FileSource } from '@muster/core/files/sources';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import type { BuildSettings } from '@muster/project-files/directory/build-settings';
import { DirectoryError } from '@muster/project-files/directory/problems';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { XFilesDigestWriter } from '../files/files-resolver.ts';
import { FileSourceError } from '../files/local-bundle.ts';
import { FileSourceReader } from '../files/source-reader.ts';
import type { FileSourceOptions } from '../files/source-reader.ts';
import type { BuildRecipe } from './build-recipe.ts';
import { readBuildSourcesOrReport } from './build-sources.ts';
import type { BuildSources, RecipeContext } from './build-sources.ts';

/** Reads the inputs of `build:`, whose outputs are the `Files=` sources that lie in its folder. */
export async function readCommandRecipe(
  settings: BuildSettings,
  allUnits: readonly DirectoryUnit[],
  context: RecipeContext,
): Promise<BuildRecipe> {
  const { origin, options, findings } = context;
  const { place, source: label, command, memoryBytes, timeoutMs, variables } = settings;
  const sourceFolder = { folder: origin.folderOf(place.path), label };
  const sources = await readBuildSourcesOrReport(sourceFolder, place, context);

  // Without readable sources the command fails anyway, and missing outputs would be false errors.
  const includes = ({ option, isUrl, source }: FileSource, folder: string): boolean =>
    option === 'Files' && !isUrl && sources?.outputPathOf(folder, source) !== null;
  const units = allUnits.filter((unit) =>
    readFileSources(unit).sources.some((source) =>
      includes(source, origin.folderOf(unit.options[source.index]?.path ?? unit.path)),
    ),
  );
  if (sources !== null && units.length === 0) {
    const message = `nothing would be built, because no Files= line names a path that is in ${label} but not in the directory of the units: correct one of them, or write "source: ." if muster.yaml is beside the sources`;
    findings.problems.push({ kind: 'invalid', ...place, message });
  }

  // Offline, a URL gets no digest. Its line has its checksum, so the key needs no download.
  const offline = { ...options, connect: null };
  const binder = new XFilesDigestWriter({ ...offline, reader: new FileSourceReader(offline) });
  const toolsText = serializeUnitFile(await binder.unit(toolsUnit(settings, null)));
  findings.problems.push(...binder.problems);
  findings.warnings.push(...binder.warnings);

  return {
    job: { command, memoryBytes, timeoutMs, variablePatterns: variables },
    keyInputs: [command, sources?.bundle.manifest.digest, toolsText],
    sources: sources?.bundle ?? null,
    units,
    includes,
    outputOf: (source, folder) => outputOf(sources, source, folder),
    tools: (architecture) => readTools(settings, architecture, options),
  };
}

function outputOf(sources: BuildSources | null, source: FileSource, folder: string) {
  const { source: label, architecture } = source;
  const path = sources?.outputPathOf(folder, label) ?? null;
  if (path === null) return null;
  if (source.sha256 === null && source.unpack === null) return { path, label, architecture };
  throw new FileSourceError(
    `${label} comes from the build, and takes neither sha256= nor unpack: let the build unpack it`,
  );
}

/** Returns the `files:` of muster.yaml as a unit, with the lines for one architecture or all. */
function toolsUnit({ files, place }: BuildSettings, architecture: string | null): DirectoryUnit {
  const options = files.filter((option) => {
    const [source] = readFileSources({ options: [option] }).sources;
    return architecture === null || (source?.architecture ?? architecture) === architecture;
  });
  const unit = { name: 'build.service', text: null, isCounted: false, path: place.path };
  return { ...unit, desiredState: 'loaded', options };
}

async function readTools(
  settings: BuildSettings,
  architecture: string,
  options: FileSourceOptions,
) {
  const binder = new XFilesDigestWriter(options);
  const tools = await binder.unit(toolsUnit(settings, architecture));
  if (binder.problems.length > 0) throw new DirectoryError(binder.problems);

  const all = sourcesWithDigests(tools);
  const sources = all && sourcesForArchitecture(all, architecture);
  const isTaken = (each: FileSource): boolean => each.destination === sourcesMountPoint;
  if (sources === null || readFileSources(tools).sources.some(isTaken))
    throw new CommandFailedError(
      `"files:" under "build:" cannot use ${sourcesMountPoint}: choose another destination`,
    );
  return {
    files: sources.map((each) => ({ digest: each.digest, destination: fileSourceName(each) })),
    bundles: [...binder.bundles.values()],
  };
}
