import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { quadletGeneratorPaths, Mutex, neededImages, parseUnitFile } from '@muster/core';
import type { ContainerRuntime, NeededImage, QuadletSource } from '@muster/core';
import { machineSpecifiers } from '../files/locations.ts';
import type { Environment, ManagerKind } from '../files/locations.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';
import { generateService } from './generator.ts';
import { ImagePuller } from './image-pulls.ts';
import { PodmanError } from './podman-error.ts';
import { BundledImageLoader } from './stored-images.ts';

interface PodmanOptions {
  readonly manager: ManagerKind;
  readonly env: Environment;
  /** musterd's runtime directory. */
  readonly directory: string;
  /** Where to look for podman's generator. The default is systemd's generator directories. */
  readonly generatorPaths?: readonly string[];
}

/** The podman of this machine. It need not be installed. */
export class Podman implements ContainerRuntime {
  readonly #options: PodmanOptions;
  readonly #closed = new AbortController();
  /** Short commands run one after the other, so that many new units do not crowd out musterd. */
  readonly #turns = new Mutex();
  readonly #pulls: ImagePuller;
  readonly #stored: BundledImageLoader;
  /** The running `podman image exists` calls, whose result all units with that image share. */
  readonly #questions = new Map<string, Promise<boolean>>();

  constructor(options: PodmanOptions) {
    const { signal } = this.#closed;
    // Each running pull listens to this signal.
    setMaxListeners(Infinity, signal);
    this.#options = options;
    this.#stored = new BundledImageLoader({ env: options.env, timeoutMs: Infinity, signal });
    this.#pulls = new ImagePuller({
      ...options,
      directory: join(options.directory, 'pulls'),
      signal,
    });
  }

  generate(source: QuadletSource): Promise<string> {
    const { manager, env, generatorPaths: paths = quadletGeneratorPaths(manager) } = this.#options;
    const directory = join(this.#options.directory, 'quadlet');
    const { signal } = this.#closed;
    const options = { paths, directory, env, signal, timeoutMs: commandTimeoutMs };
    return this.#turns.run(() => generateService(source, options));
  }

  async provideImages(
    { unit, text, storedImage }: QuadletSource,
    onPull: (image: string) => void,
    signal: AbortSignal,
  ): Promise<void> {
    // systemd expands no specifiers in the transient service of a pull.
    const specifiers = machineSpecifiers(this.#options);
    for (const image of neededImages(parseUnitFile(text), unit, specifiers)) {
      const { source, policy } = image;
      if (source === storedImage?.name) {
        if (await this.#has(image)) continue;
        onPull(source);
        await this.#stored.load(storedImage, image.globalArgs);
        continue;
      }
      if (policy !== 'always' && policy !== 'newer' && (await this.#has(image))) continue;
      if (policy === 'never') {
        throw new PodmanError(
          `${source} is not on this machine, and Pull=never forbids to pull it`,
        );
      }
      onPull(source);
      try {
        await this.#pulls.pull(image, signal);
      } catch (error) {
        if (policy === 'always' || !(await this.#has(image))) throw error;
      }
    }
  }

  /** Ends the child processes. Pulls go on. */
  close(): void {
    this.#closed.abort();
  }

  /** Returns whether podman has the image. False on an error, which the next pull then reports. */
  #has({ name, globalArgs }: NeededImage): Promise<boolean> {
    const command = ['podman', ...globalArgs, 'image', 'exists', '--', name];
    const { signal } = this.#closed;
    const options = { env: this.#options.env, timeoutMs: commandTimeoutMs, signal };
    const key = JSON.stringify(command);
    const answer =
      this.#questions.get(key) ??
      this.#turns
        .run(async () => (await runProgram(command, options)).status === 0)
        .finally(() => this.#questions.delete(key));
    this.#questions.set(key, answer);
    return answer;
  }
}
