import { hash } from 'node:crypto';
import { BuildInterruptedError } from '@muster/builds/build-interrupted';
import { noVariables, readBuildVariables } from '@muster/builds/build-variables';
import type { BuildVariables } from '@muster/builds/build-variables';
import { hashesOf, osReleaseMark } from '@muster/builds/output-marks';
import type { BuildOutput } from '@muster/builds/read-output';
import { runBuild } from '@muster/builds/run-build';
import { sourcesMountPoint } from '@muster/builds/run-builder';
import type { ApiClient } from '@muster/client';
import { escapeControls, getOrCreate, serializeUnitFile } from '@muster/core';
import {
  bundleLineFor,
  bundlesNamedIn,
  fileSourceName,
  readFileSources,
  sourcesForArchitecture,
  sourcesWithDigests,
} from '@muster/core/files';
import type { Digest, FileSource } from '@muster/core/files';
import { DirectoryError } from '@muster/project-files';
import type { BuildSettings, DirectoryProblem, DirectoryUnit } from '@muster/project-files';
import type { BuildJob, BuiltOutput, MachineBody } from '@muster/protocol';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { XFilesDigestWriter } from '../files/files-resolver.ts';
import { FileSourceError } from '../files/local-bundle.ts';
import type { BuildOutputs, LocalBundle } from '../files/local-bundle.ts';
import { FileSourceReader } from '../files/source-reader.ts';
import type { FileSourceOptions } from '../files/source-reader.ts';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { nullIfForbidden } from '../files/upload-bundles.ts';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { readBuildSources } from './build-sources.ts';
import type { BuildSources } from './build-sources.ts';
import { clientBuildHost, storeQuietly, terminalReporter } from './client-build-host.ts';
import { followBuild } from './follow-build.ts';

export interface BuildRequest {
  /** The project, with the prefix of its environment. */
  readonly project: string;
  readonly settings: BuildSettings;
  /** The directories of unit files, and their units. */
  readonly layers: readonly string[];
  readonly units: readonly DirectoryUnit[];
  /** Whether stored outputs and the machine's cache are ignored. */
  readonly rebuild: boolean;
  /** Whether a stored output counts although no machine has its OS release any more. */
  readonly allowsAnyOsRelease?: boolean;
}

/** A change of this number makes every project build again. */
const keyVersion = 1;
const noDigest = '0'.repeat(64);

/**
 * Answers for the `Files=` sources that a project's build makes.
 *
 * An output is stored under a hash of everything that goes into the build, just as a download is
 * stored under its checksum. Reading an output never builds. It finds the stored bundle, or notes
 * that there is none and returns the key in place of a digest, with which a plan can be made. After
 * `run`, reading the units again gives the real bundles.
 */
export class ProjectBuild implements BuildOutputs {
  /** The placeholder digests of the outputs that have yet to be built, with their architectures. */
  readonly unbuilt = new Map<Digest, string>();
  readonly #request: BuildRequest;
  readonly #options: FileSourceOptions;
  readonly #terminal: Terminal;
  readonly #reader: FileSourceReader;
  /** The outputs that have been asked for, by architecture and key. */
  readonly #outputs = new Map<string, Map<string, BuildOutput>>();
  readonly #built = new Map<string, LocalBundle>();
  readonly #fetched = new Map<Digest, Promise<LocalBundle | null>>();
  readonly #problems: DirectoryProblem[] = [];
  readonly #warnings: DirectoryProblem[] = [];
  #sources: BuildSources | null = null;
  #toolsText = '';
  #variables: Promise<BuildVariables | null> | undefined;
  #machines: Promise<readonly MachineBody[]> | undefined;

  private constructor(request: BuildRequest, options: FileSourceOptions) {
    this.#request = request;
    this.#terminal = options.terminal;
    this.#reader = new FileSourceReader(options);
    this.#options = {
      ...options,
      reader: this.#reader,
      terminal: withoutRepeats(options.terminal),
    };
  }

  /** Reads the build's local inputs. The binder reports what is wrong with them. */
  static async open(request: BuildRequest, options: FileSourceOptions): Promise<ProjectBuild> {
    const build = new ProjectBuild(request, options);
    await build.#readSources();

    // Offline, a URL gets no digest. Its line has its checksum, so the key needs no download.
    const binder = new XFilesDigestWriter({ ...options, connect: null });
    build.#toolsText = serializeUnitFile(await binder.unit(build.#tools(null)));
    build.#problems.push(...binder.problems);
    build.#warnings.push(...binder.warnings);
    return build;
  }

  /** Returns the binder for the project's units. */
  newBinder(): XFilesDigestWriter {
    const options = { ...this.#options, outputs: this };
    return new XFilesDigestWriter(options, { problems: this.#problems, warnings: this.#warnings });
  }

  /** Returns the units with the key of each output in place of its digest, even if it is stored. */
  async unitsWithKeys(): Promise<DirectoryUnit[]> {
    const outputs: BuildOutputs = {
      includes: (source, folder) => this.includes(source, folder),
      read: async (source, folder) => (await this.#locate(source, folder))?.key ?? noDigest,
    };
    const binder = new XFilesDigestWriter({ ...this.#options, outputs });
    const units: DirectoryUnit[] = [];
    for (const unit of this.#request.units) units.push(await binder.unit(unit));
    return units;
  }

  /** The sources, and the units that ship something that is built from them. */
  get shipped(): { bundle: LocalBundle; units: DirectoryUnit[] } | null {
    const units = this.#request.units.filter((unit) =>
      readFileSources(unit).sources.some((source) => {
        const file = unit.options[source.index]?.path ?? unit.path;
        return this.includes(source, this.#reader.origin.folderOf(file));
      }),
    );
    return this.#sources && { bundle: this.#sources.bundle, units };
  }

  includes({ option, isUrl, source }: FileSource, folder: string): boolean {
    if (option !== 'Files' || isUrl) return false;
    // Without readable sources the command fails anyway, and missing outputs would be false errors.
    return this.#sources === null || this.#sources.outputPathOf(folder, source) !== null;
  }

  async read(
    source: FileSource,
    folder: string,
    withMountPoints: (key: string) => string,
  ): Promise<LocalBundle | Digest> {
    const located = await this.#locate(source, folder);
    if (located === null) return noDigest;
    const { client, architecture, key, path, label } = located;
    getOrCreate(this.#outputs, architecture, () => new Map()).set(key, { path, label });

    const ownKey = withMountPoints(key);
    const bundle = this.#built.get(key) ?? (await this.#findStored(client, [ownKey, key], label));
    if (bundle === null) {
      this.unbuilt.set(key, architecture);
      return key;
    }
    const others = bundle.downloads?.filter((each) => each !== key) ?? [];
    return { ...bundle, label, isBuilt: true, downloads: [...others, ownKey] };
  }

  /**
   * Builds for each architecture that lacks an output, and takes all its outputs from that build.
   * @throws {CommandFailedError}
   */
  async run(signal: AbortSignal): Promise<void> {
    const client = this.#options.connect?.();
    if (client === undefined) throw new Error('a build needs a cluster');
    const { project } = this.#request;
    const { terminal } = this.#options;
    const context = { project, signal, reporter: terminalReporter(this.#terminal) };
    try {
      for (const architecture of new Set(this.unbuilt.values())) {
        const { files, inputs } = await this.#builderFiles(architecture);
        const job = { ...(await this.#jobFor(client, architecture)), files };
        await storeQuietly({ client, terminal, signal }, inputs);
        const outputs =
          (await followBuild({ ...context, client }, job)) ??
          (await runBuild({ ...context, host: clientBuildHost(client, terminal) }, job));
        await Promise.all(outputs.map((output) => this.#fetchBuilt(output)));
      }
    } catch (cause) {
      if (!(cause instanceof FileSourceError)) throw cause;
      throw new CommandFailedError(escapeControls(cause.message), { cause });
    }
    this.unbuilt.clear();
  }

  async #jobFor(client: ApiClient, architecture: string): Promise<Omit<BuildJob, 'files'>> {
    const { settings, rebuild } = this.#request;
    const { command, memoryBytes, timeoutMs, variables: variablePatterns } = settings;
    const variables = (await this.#readVariables(client)) ?? noVariables;
    const byKey = this.#outputs.get(architecture) ?? new Map<string, BuildOutput>();
    const outputs = [...byKey].map(([key, output]) => ({ key, ...output }));
    const unusableDigests = (await this.#reader.storedBundles())
      .filter((bundle) => hashesOf(bundle).some((key) => byKey.has(key)))
      .map(({ digest }) => digest);
    const limits = { memoryBytes, timeoutMs };
    const inputs = { architecture, command, variablePatterns, variables };
    return { ...inputs, ...limits, rebuild, outputs, unusableDigests };
  }

  async #fetchBuilt({ key, digest, downloads, warnings }: BuiltOutput): Promise<void> {
    for (const warning of warnings)
      this.#options.terminal.printError(escapeControls(`warning: ${warning}`));
    // An earlier search may have found this very bundle unreadable.
    if ((await this.#fetched.get(digest)) === null) this.#fetched.delete(digest);
    const bundle = await this.#fetch(digest, 'the output');
    if (bundle === null)
      throw new BuildInterruptedError(
        'the output of the build is not stored any more: apply again',
      );
    this.#built.set(key, { ...bundle, downloads });
  }

  #fetch(digest: Digest, label: string): Promise<LocalBundle | null> {
    return getOrCreate(this.#fetched, digest, () => this.#reader.storedBundle(digest, label));
  }

  /** Works out which output a source names. Null without a cluster or readable sources. */
  async #locate(source: FileSource, folder: string) {
    const { source: label } = source;
    const path = this.#sources?.outputPathOf(folder, label) ?? null;
    if (path !== null && (source.sha256 !== null || source.unpack !== null)) {
      throw new FileSourceError(
        `${label} comes from the build, and takes neither sha256= nor unpack: let the build unpack it`,
      );
    }
    const client = this.#options.connect?.();
    if (client === undefined || path === null) return null;

    const [architecture, variables] = await Promise.all([
      source.architecture ?? this.#onlyArchitecture(client, label),
      this.#readVariables(client),
      // The search for the output needs these next, and each question takes a round trip.
      (this.#machines ??= client.machines()),
      this.#reader.storedBundles(),
    ]);
    const key = this.#keyOf([architecture, variables?.fingerprint, path]);
    return { client, architecture, key, path, label };
  }

  async #readSources(): Promise<void> {
    const { settings, layers } = this.#request;
    const at = (message: string) => ({ kind: 'invalid', ...settings.place, message }) as const;
    const progress = new TransferProgress(this.#options.terminal, this.#options.signal);
    const warn = (message: string): void => void this.#warnings.push(at(message));
    try {
      const { origin } = this.#reader;
      this.#sources = await readBuildSources(settings, { origin, layers }, { progress, warn });
    } catch (error) {
      if (!(error instanceof FileSourceError)) throw error;
      this.#problems.push(...error.reasons.map(at));
    } finally {
      progress.close();
    }
    if (this.shipped?.units.length !== 0) return;
    const message = `nothing would be built, because no Files= line names a path that is in ${settings.source} but not in the directory of the units: correct one of them, or write "source: ." if muster.yaml is beside the sources`;
    this.#problems.push(at(message));
  }

  /** Returns the `files:` of muster.yaml as a unit, with the lines for one architecture or all. */
  #tools(architecture: string | null): DirectoryUnit {
    const { files, place } = this.#request.settings;
    const options = files.filter((option) => {
      const [source] = readFileSources({ options: [option] }).sources;
      return architecture === null || (source?.architecture ?? architecture) === architecture;
    });
    const unit = { name: 'build.service', text: null, isCounted: false, path: place.path };
    return { ...unit, desiredState: 'loaded', options };
  }

  async #builderFiles(architecture: string) {
    const binder = new XFilesDigestWriter(this.#options);
    const tools = await binder.unit(this.#tools(architecture));
    if (this.#sources === null || binder.problems.length > 0)
      throw new DirectoryError([...this.#problems, ...binder.problems]);

    const { bundle } = this.#sources;
    const line = { section: 'X-Fleet', name: 'Files', value: `sources:${sourcesMountPoint}` };
    const digests = readFileSources({ options: [line] }).sources.map((source) =>
      bundleLineFor({ ...source, digest: bundle.manifest.digest }),
    );
    const all = sourcesWithDigests({ options: [...tools.options, line, ...digests] });
    const sources = all && sourcesForArchitecture(all, architecture);
    const isTaken = (each: FileSource): boolean => each.destination === sourcesMountPoint;
    if (sources === null || readFileSources(tools).sources.some(isTaken))
      throw new CommandFailedError(
        `"files:" under "build:" cannot use ${sourcesMountPoint}: choose another destination`,
      );
    return {
      files: sources.map((each) => ({ digest: each.digest, destination: fileSourceName(each) })),
      inputs: [...binder.bundles.values(), bundle],
    };
  }

  /** The project is a part of the key, so that production never gets what a preview's cache made. */
  #keyOf(rest: readonly unknown[]): string {
    const { project, settings } = this.#request;
    const inputs = [settings.command, this.#sources?.bundle.manifest.digest, this.#toolsText];
    return hash('sha256', JSON.stringify(['build', keyVersion, project, ...inputs, ...rest]));
  }

  /** Null for a reader, who may plan, but sees neither variables nor bundles. */
  #readVariables(client: ApiClient): Promise<BuildVariables | null> {
    const { project, settings } = this.#request;
    this.#variables ??= readBuildVariables(client, project, settings.variables).catch(
      nullIfForbidden,
    );
    return this.#variables;
  }

  async #onlyArchitecture(client: ApiClient, label: string): Promise<string> {
    const machines = await (this.#machines ??= client.machines());
    const all = [...new Set(machines.flatMap((each) => each.architecture ?? []))].sort();
    const [first, second] = all;
    if (first === undefined)
      throw new FileSourceError(
        `${label} has to be built, and the cluster has no machine for that`,
      );
    if (second === undefined) return first;
    throw new FileSourceError(
      `${label} is built for one architecture, and the machines have ${all.join(' and ')}: end this line with :arch=${first}, and repeat it for each other one on which the unit may run`,
    );
  }

  async #findStored(client: ApiClient, keys: readonly string[], label: string) {
    const { project, rebuild } = this.#request;
    if (rebuild) return null;
    const stored = await this.#reusableBundles(client);
    const withKey = (prefix: string) =>
      keys
        .map((key) => stored.filter(({ downloads }) => downloads.includes(prefix + key)))
        .find(({ length }) => length > 0) ?? [];
    let found = withKey('');
    // An admin sees the keys of deployers with a prefix. They could be forged, so they never bring
    // anything into the project that it does not run already.
    const ofDeployers = withKey(`${project}:`);

    // After --rebuild, a key has several bundles. Only the deployed one is known to be wanted.
    if (found.length > 1 || ofDeployers.length > 0) {
      const deployed = await this.#deployedDigests(client);
      const running = [...found, ...ofDeployers].filter(({ digest }) => deployed.includes(digest));
      if (running.length > 0 || found.length > 1) found = running;
    }
    const digest = found[0]?.digest;
    return digest === undefined ? null : this.#fetch(digest, label);
  }

  /** Returns the bundles that a machine keeps, and that were built on an OS release still in use. */
  async #reusableBundles(client: ApiClient) {
    const { project, allowsAnyOsRelease } = this.#request;
    const machines = await (this.#machines ??= client.machines());
    const kept = (await this.#reader.storedBundles()).filter(({ keepers }) => keepers.length > 0);
    if (allowsAnyOsRelease) return kept;

    const marksInUse = new Set(machines.map((machine) => osReleaseMark(project, machine)));
    return kept.filter((bundle) => hashesOf(bundle).some((each) => marksInUse.has(each)));
  }

  async #deployedDigests(client: ApiClient): Promise<Digest[]> {
    const digests: Digest[] = [];
    for (const { name, text } of this.shipped?.units ?? [])
      if (text !== null) digests.push(...bundlesNamedIn((await client.unit(name))?.file ?? ''));
    return digests;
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
