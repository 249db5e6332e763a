import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { bundleImageRepository } from '@muster/core/files/bundle-mounts';
import type {
  ContainerRuntime,
  ImageDescription,
  ImageInspector,
  ImageQuery,
  InspectedContainer,
  QuadletSource,
} from '@muster/core/interfaces/containers';
import { quadletGeneratorPaths } from '@muster/core/quadlet/generator';
import { neededImages } from '@muster/core/quadlet/images';
import type { NeededImage } from '@muster/core/quadlet/images';
import { Mutex } from '@muster/core/runtime/concurrency';
import { ImagePullError } from '@muster/core/runtime/errors';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import { pathSpecifierValues } from '../files/locations.ts';
import type { ManagerContext } from '../files/locations.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';
import { ContainerNetworks } from './container-network.ts';
import { describeImages } from './describe-images.ts';
import { withEnvironmentAliases } from './environment-aliases.ts';
import { runQuadletGenerator } from './generator.ts';
import { withImageCheck } from './image-check.ts';
import { foreignImageProblem } from './image-platform.ts';
import { ImagePuller, pullFailureReason } from './image-pulls.ts';
import { assertVolumesMounted, inspectContainer } from './inspect-container.ts';
import { PodmanError } from './podman-error.ts';
import { PulledImages } from './pulled-images.ts';
import type { PulledImagesOptions } from './pulled-images.ts';
import type { ProgramOptions, ProgramResult } from '../programs/run-program.ts';

interface PodmanOptions extends ManagerContext {
  /** musterd's runtime directory. */
  readonly directory: string;
  /** Keeps the checks of images across reboots. The default is `directory`. */
  readonly stateDirectory?: string;
  /** Where to look for podman's generator. The default is systemd's generator directories. */
  readonly generatorPaths?: readonly string[];
  /** Without this, pulled images are neither recorded nor removed. */
  readonly cleanup?: PulledImagesOptions;
}

type IsKept = NonNullable<QuadletSource['storedImage']>['isKept'];
type ImageCommand = (...args: string[]) => Promise<ProgramResult>;

interface LocalImage {
  readonly id: string;
  /** As in the OCI specification, such as `amd64`. */
  readonly architecture: string;
}

/** A deploy waits this long for a registry, and then goes on without a digest. */
const registryTimeoutMs = 5000;

/** The podman of this machine. It need not be installed. */
export class Podman implements ContainerRuntime, ImageInspector {
  readonly pulled: PulledImages | undefined;
  /** Only root's podman has its networks in the machine's own namespace. */
  readonly networks: ContainerNetworks | undefined;
  readonly #options: PodmanOptions;
  readonly #command: ProgramOptions;
  readonly #closed = new AbortController();
  /** Short commands run one after the other, so that many new units do not crowd out musterd. */
  readonly #turns = new Mutex();
  /** Inspections have their own queue, so that they delay only the starts that need one. */
  readonly #queries = new Mutex();
  readonly #exports = new Mutex();
  readonly #pulls: ImagePuller;
  /** Serializes loads, so that a template's instances reuse the image that the first has loaded. */
  readonly #loads = new Mutex();
  /** Serializes descriptions with `pull`, because each moves a tag for a moment. */
  readonly #descriptions = new Mutex();
  /** The running `podman image inspect` calls, whose result all units with that image share. */
  readonly #questions = new Map<string, Promise<LocalImage | null>>();
  /** The images that were refused after their pull, because they are for another processor. */
  readonly #foreignIds = new Set<string>();
  readonly #confirmedDigests = new Map<string, { digest: string; until: number }>();

  constructor(options: PodmanOptions) {
    const { signal } = this.#closed;
    // Each running pull listens to this signal.
    setMaxListeners(Infinity, signal);
    this.#options = options;
    this.#command = { env: options.env, timeoutMs: commandTimeoutMs, signal };
    const directory = join(options.directory, 'pulls');
    this.#pulls = new ImagePuller({ ...options, directory, signal });
    if (options.manager === 'system')
      this.networks = new ContainerNetworks(options.directory, this.#command);
    this.pulled =
      options.cleanup && new PulledImages(options.cleanup, (...args) => this.#run(args));
  }

  async generate({ unit, hash, text }: QuadletSource): Promise<string> {
    const { manager, generatorPaths: paths = quadletGeneratorPaths(manager) } = this.#options;
    const options = {
      ...this.#command,
      paths,
      directory: join(this.#options.directory, 'quadlet'),
    };
    const stored = await withImageCheck(unit, withEnvironmentAliases(unit, text), {
      podman: (...args) => this.#run(args),
      slowPodman: (...args) => runPodman(args, { ...this.#command, timeoutMs: Infinity }),
      exports: this.#exports,
      directory: join(this.#options.stateDirectory ?? this.#options.directory, 'image-checks'),
    });
    return this.#turns.run(async () => {
      const file = (await this.networks?.adapt(unit, stored)) ?? stored;
      return runQuadletGenerator({ unit, hash, file }, options);
    });
  }

  async provideImages(
    { unit, text, storedImage, volumeCheck }: QuadletSource,
    onPull: (image: string) => void,
    signal: AbortSignal,
  ): Promise<void> {
    // systemd expands no specifiers in the transient service of a pull.
    const specifiers = pathSpecifierValues(this.#options);
    for (const image of neededImages(parseUnitFile(text), unit, specifiers)) {
      const { source, policy } = image;
      const isBundled = source === storedImage?.name;
      const found = await this.#find(image);
      const problem = found && (await this.#problemOfPresent({ unit, text }, image, found));
      const isUsable = found !== null && problem === null;
      if (isUsable && (isBundled || (policy !== 'always' && policy !== 'newer'))) continue;
      if (policy === 'never' && !isBundled) {
        throw new PodmanError(
          problem ?? `${source} is not on this machine, and Pull=never forbids to pull it`,
        );
      }

      onPull(source);
      if (isBundled) {
        const options = { ...this.#command, timeoutMs: Infinity };
        await this.#loads.run(() => loadBundledImage(storedImage, image.globalArgs, options));
      } else {
        // An image for another processor is pulled again, because its tag may have been corrected.
        await this.#track(image, () => this.#pulls.pull(image, signal)).catch(async (error) => {
          if (policy === 'always' || (await this.#find(image)) === null) throw error;
        });
      }
      await this.#assertRunnable(image, isUsable ? found.id : null);
    }
    await assertVolumesMounted({ unit, text, volumeCheck }, (...args) => this.#run(args));
  }

  inspect(source: Pick<QuadletSource, 'unit' | 'text'>): Promise<InspectedContainer | undefined> {
    return inspectContainer(source, (...args) => this.#run(args));
  }

  describeImages(query: ImageQuery, signal: AbortSignal): Promise<ImageDescription[]> {
    const run = () =>
      describeImages(
        {
          directory: this.#options.directory,
          specifiers: pathSpecifierValues(this.#options),
          podman: (...args) => this.#run(args),
          probe: (...args) =>
            runProgram(['podman', ...args], { ...this.#command, timeoutMs: registryTimeoutMs }),
          confirmedDigests: this.#confirmedDigests,
          now: () => performance.now(),
          has: async (image) => (await this.#find(image)) !== null,
          pull: (image) => this.#pulls.pull(image, signal),
          track: (image, pulls) => this.#track(image, pulls),
        },
        query,
      );
    return query.pull ? this.#descriptions.run(run) : run();
  }

  /** Removes the images that came from bundles, except for those that are kept or in a container. */
  removeLoadedImages(isKept: IsKept): Promise<void> {
    return this.#loads.run(() => removeLoadedImages(isKept, imageCommand([], this.#command)));
  }

  /** Ends the child processes. Pulls go on. */
  close(): void {
    this.#closed.abort();
  }

  async #track(image: NeededImage, pull: () => Promise<string | void>): Promise<void> {
    // Global arguments may name another storage, which is left alone.
    const pulled = image.globalArgs.length === 0 ? this.pulled : undefined;
    await (pulled?.track(image.source, pull) ?? pull());
  }

  #run(args: readonly string[]): Promise<string> {
    return this.#queries.run(() => runPodman(args, this.#command));
  }

  /**
   * Returns why an image that the machine has already must not be used, or null.
   *
   * Some images name the wrong architecture and run all the same, and earlier versions of muster
   * have started them. So the name counts only if a pull has been refused for it, or if the image
   * would replace another one that is running.
   */
  async #problemOfPresent(
    source: Pick<QuadletSource, 'unit' | 'text'>,
    image: NeededImage,
    { id, architecture }: LocalImage,
  ): Promise<string | null> {
    const problem = foreignImageProblem(image, architecture);
    if (problem === null || this.#foreignIds.has(id)) return problem;
    const running = await this.inspect(source);
    return running === undefined || running.container.imageId === id ? null : problem;
  }

  /** Checks an image after its pull. @param acceptedId - the image before, if that was usable */
  async #assertRunnable(image: NeededImage, acceptedId: string | null): Promise<void> {
    const found = await this.#find(image);
    if (found === null || found.id === acceptedId) return;
    const problem = foreignImageProblem(image, found.architecture);
    if (problem === null) return;
    this.#foreignIds.add(found.id);
    throw new ImagePullError(problem);
  }

  /** Returns the image if podman has it. Null on an error, which the next pull then reports. */
  #find({ name, globalArgs }: NeededImage): Promise<LocalImage | null> {
    const format = '--format={{.Id}} {{.Architecture}}';
    const command = ['podman', ...globalArgs, 'image', 'inspect', format, '--', name];
    const key = JSON.stringify(command);
    const answer =
      this.#questions.get(key) ??
      this.#turns
        .run(async () => {
          const { status, stdout } = await runProgram(command, this.#command);
          const [id = '', architecture = ''] = stdout.trim().split(' ');
          return status === 0 ? { id, architecture } : null;
        })
        .finally(() => this.#questions.delete(key));
    this.#questions.set(key, answer);
    return answer;
  }
}

async function runPodman(args: readonly string[], options: ProgramOptions): Promise<string> {
  const ran = await runProgram(['podman', ...args], options);
  if (ran.status === 0) return ran.stdout;
  throw new PodmanError(`podman ${args.join(' ')}: ${pullFailureReason(ran.errorText)}`);
}

/**
 * Loads an image from a unit's bundle unless podman has it. It then removes the images whose bundle
 * has been deleted.
 * @throws {PodmanError}
 */
async function loadBundledImage(
  { source, name, isKept }: NonNullable<QuadletSource['storedImage']>,
  globalArgs: readonly string[],
  options: ProgramOptions,
): Promise<void> {
  const image = imageCommand(globalArgs, options);
  if ((await image('exists', '--', name)).status === 0) return;
  const pulled = await image('pull', '--quiet', '--', source);
  const id = pulled.stdout.trim().split('\n').at(-1) ?? '';
  const ran = pulled.status === 0 ? await image('tag', '--', id, name) : pulled;
  if (ran.status !== 0)
    throw new PodmanError(`cannot load ${source}: ${pullFailureReason(ran.errorText)}`);
  await removeLoadedImages(isKept, image);
}

function imageCommand(globalArgs: readonly string[], options: ProgramOptions): ImageCommand {
  return (...args) => runProgram(['podman', ...globalArgs, 'image', ...args], options);
}

/** If a removal fails, as for an image that a container uses, the next call tries again. */
async function removeLoadedImages(isKept: IsKept, image: ImageCommand): Promise<void> {
  const listed = await image('list', '--format={{.Repository}}:{{.Tag}}');
  for (const each of listed.stdout.split('\n')) {
    const digest = bundleOf(each);
    if (digest !== undefined && !(await isKept(digest))) await image('rm', '--', each);
  }
}

/** Returns the digest of the bundle that an image came from, by its tag or by its source path. */
function bundleOf(name: string): string | undefined {
  const tagged = new RegExp(`^${bundleImageRepository}:([0-9a-f]{64})`);
  return (tagged.exec(name) ??
    /^localhost\/.*files\/trees\/([0-9a-f]{64})\/tree\b/.exec(name))?.[1];
}
