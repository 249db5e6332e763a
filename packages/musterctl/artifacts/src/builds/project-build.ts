import { imageBuildMachines } from '@muster/builds/choose-machine';
import { imagesOnlyForAdmins } from '@muster/builds/run-build';
import type { FileSource } from '@muster/core/files/sources';
import type { Digest } from '@muster/core/model/bundle';
import { escapeControls } from '@muster/core/text/printable';
import type { BuildSettings, ImageSettings } from '@muster/project-files/directory/build-settings';
import { DirectoryError, formatProblem } from '@muster/project-files/directory/problems';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { MachineBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { Terminal } from '@muster/cli-base/output/terminal';
import type { WantedImage } from '../compose/dockerfile-lines.ts';
import { warnOfUnexposedPorts } from '../compose/exposed-ports.ts';
import { XFilesDigestWriter } from '../files/files-resolver.ts';
import { FileSourceError } from '../files/local-bundle.ts';
import type { BuildOutputs, LocalBundle } from '../files/local-bundle.ts';
import { FileSourceReader } from '../files/source-reader.ts';
import type { FileSourceOptions } from '../files/source-reader.ts';
import type { BuildFindings, BuildRecipe } from './build-recipe.ts';
import { ClusterBuild } from './cluster-build.ts';
import type { BuildCluster } from './cluster-build.ts';
import { readCommandRecipe } from './command-recipe.ts';
import { readImageRecipe } from './image-recipe.ts';
import type { ImageRecipe } from './image-recipe.ts';

export interface BuildRequest {
  /** The project, with the prefix of its environment. */
  readonly project: string;
  /** The `build:` of muster.yaml. */
  readonly settings?: BuildSettings | undefined;
  /** Its `images:`, and the images that the units name. */
  readonly images?: { settings: ImageSettings; wanted: readonly WantedImage[] } | undefined;
  /** The directories of unit files, and their units. */
  readonly layers: readonly string[];
  readonly units: readonly DirectoryUnit[];
  /** Whether stored outputs and the machine's cache are ignored. */
  readonly rebuild: boolean;
  /** Whether a stored output counts although no machine has its OS release any more. */
  readonly allowsAnyOsRelease?: boolean;
}

const noDigest = '0'.repeat(64);
/** That of Debian 13, against which Dockerfiles are checked without a cluster. */
const usualPodman = '5.4';

/** Answers for the sources that machines build for a project: its `build:` and its images. */
export class ProjectBuild implements BuildOutputs {
  readonly #units: readonly DirectoryUnit[];
  readonly #options: FileSourceOptions;
  readonly #reader: FileSourceReader;
  readonly #findings: BuildFindings = { problems: [], warnings: [] };
  #command: BuildRecipe | null = null;
  readonly #images: ImageRecipe[] = [];
  /** Null and empty without a cluster. */
  readonly #cluster: BuildCluster | null;
  readonly #builds = new Map<BuildRecipe, ClusterBuild>();

  private constructor(request: BuildRequest, options: FileSourceOptions) {
    const { project, rebuild, allowsAnyOsRelease = false } = request;
    const { terminal } = options;
    const [reader, warningTerminal] = [new FileSourceReader(options), withoutRepeats(terminal)];
    this.#units = request.units;
    this.#reader = reader;
    this.#options = { ...options, reader, terminal: warningTerminal };

    const client = options.connect?.();
    let machines: Promise<readonly MachineBody[]> | undefined;
    const shared = { project, rebuild, allowsAnyOsRelease, reader, terminal, warningTerminal };
    this.#cluster = client
      ? { ...shared, client, machines: () => (machines ??= client.machines()) }
      : null;
  }

  /** Reads the local inputs of the builds. The binder reports what is wrong with them. */
  static async open(request: BuildRequest, options: FileSourceOptions): Promise<ProjectBuild> {
    const build = new ProjectBuild(request, options);
    await build.#readRecipes(request);
    return build;
  }

  /** The placeholder digests of the outputs that have yet to be built. */
  get unbuilt(): Digest[] {
    return [...this.#builds.values()].flatMap(({ unbuilt }) => [...unbuilt.keys()]);
  }

  /** The sources of `build:`, and the units that ship something that is built from them. */
  get shipped(): { bundle: LocalBundle; units: readonly DirectoryUnit[] } | null {
    const { sources = null, units = [] } = this.#command ?? {};
    return sources && { bundle: sources, units };
  }

  /** The files from which the images are built. */
  get imageSources(): LocalBundle[] {
    return this.#images.flatMap(({ sources }) => sources ?? []);
  }

  /** Returns the binder for the project's units. */
  newBinder(): XFilesDigestWriter {
    return new XFilesDigestWriter({ ...this.#options, outputs: this }, this.#findings);
  }

  /** Returns the units with the key of each output in place of its digest, even if it is stored. */
  async unitsWithKeys(): Promise<DirectoryUnit[]> {
    const outputs: BuildOutputs = {
      includes: (source, folder) => this.includes(source, folder),
      read: async (source, folder) => {
        const found = this.#find(source, folder);
        return found === null ? noDigest : (await found.build.locate(found.output)).key;
      },
    };
    const binder = new XFilesDigestWriter({ ...this.#options, outputs });
    const units: DirectoryUnit[] = [];
    for (const unit of this.#units) units.push(await binder.unit(unit));
    return units;
  }

  includes(source: FileSource, folder: string): boolean {
    return this.#recipes.some((recipe) => recipe.includes(source, folder));
  }

  async read(
    source: FileSource,
    folder: string,
    withMountPoints: (key: string) => string,
  ): Promise<LocalBundle | Digest> {
    const found = this.#find(source, folder);
    return found === null ? noDigest : found.build.read(found.output, withMountPoints);
  }

  /**
   * Refuses the images that have yet to be built, if their builds would fail. An image that is stored
   * has been built, so its Dockerfile is not checked again.
   * @throws {CommandFailedError}
   */
  async assertImagesCanBeBuilt(): Promise<void> {
    const images = this.#images.filter((each) => this.#builds.get(each)?.unbuilt.size);
    if (this.#cluster === null || images.length === 0) return;
    const { client, machines, warningTerminal } = this.#cluster;
    const [{ role }, all] = await Promise.all([client.version(), machines()]);
    if (role === 'deployer') throw new CommandFailedError(imagesOnlyForAdmins);

    const problems = images.flatMap(({ architecture, findProblems }) =>
      findProblems(imageBuildMachines(all, architecture)[0]?.podman ?? usualPodman),
    );
    if (problems.length > 0 && this.#options.force !== true) {
      const { message } = new DirectoryError(problems, 'Dockerfiles');
      throw new CommandFailedError(`${message}
To build all the same, add --force.`);
    }
    for (const each of problems) warningTerminal.printError(`warning: ${formatProblem(each)}`);
  }

  /** Builds what the cluster lacks, one build after the other. @throws {CommandFailedError} */
  async run(signal: AbortSignal): Promise<void> {
    try {
      for (const [recipe, build] of this.#builds) {
        await build.run(signal);
        if (recipe === this.#command) continue;
        for (const bundle of build.built.values())
          await warnOfUnexposedPorts(this.#options.terminal, bundle, recipe.units);
      }
    } catch (cause) {
      if (!(cause instanceof FileSourceError)) throw cause;
      throw new CommandFailedError(escapeControls(cause.message), { cause });
    }
  }

  get #recipes(): BuildRecipe[] {
    return [...(this.#command === null ? [] : [this.#command]), ...this.#images];
  }

  async #readRecipes({ settings, images, layers, units }: BuildRequest): Promise<void> {
    const [options, findings, cluster] = [this.#options, this.#findings, this.#cluster];
    const context = { origin: this.#reader.origin, layers, options, findings };
    if (settings !== undefined) this.#command = await readCommandRecipe(settings, units, context);
    if (images !== undefined) {
      for (const wanted of images.wanted)
        this.#images.push(await readImageRecipe(wanted, images.settings, context));
    }

    if (cluster === null)
      findings.warnings.push(...this.#images.flatMap((each) => each.findProblems(usualPodman)));
    else for (const each of this.#recipes) this.#builds.set(each, new ClusterBuild(each, cluster));
  }

  /** Works out which output a source names. Null without a cluster or readable sources. */
  #find(source: FileSource, folder: string) {
    const recipe = this.#recipes.find((each) => each.includes(source, folder));
    const output = recipe?.outputOf(source, folder);
    const build = recipe && this.#builds.get(recipe);
    return output && build ? { build, output } : null;
  }
}

/** The units are read before and after a build, and it makes several uploads, with the same warnings. */
function withoutRepeats(terminal: Terminal): Terminal {
  const printed = new Set<string>();
  const printError = (line: string): void => {
    if (!printed.has(line)) terminal.printError(line);
    printed.add(line);
  };
  return { ...terminal, printError };
}
