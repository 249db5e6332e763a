import type {
  ContainerRuntime,
  InspectedContainer,
  QuadletSource,
} from '@muster/core/interfaces/containers';
import type { RunningContainer } from '@muster/core/model/unit-state';
import { neededImages } from '@muster/core/quadlet/images';
import type { Clock } from '@muster/core/runtime/clock';
import { ImagePullError } from '@muster/core/runtime/errors';
import { parseUnitFile } from '@muster/core/unit-file/parser';

/** A podman in memory. Its containers run until they are stopped. */
export class FakeContainers implements ContainerRuntime {
  /** The images on the machine. */
  readonly images = new Set<string>();
  /** The images that can be pulled, and how many ms that takes. */
  readonly registry = new Map<string, number>();
  /** The generator refuses files with these keys. */
  readonly unknownKeys = new Set<string>();
  /** The results of `inspect`, by unit. */
  readonly running = new Map<string, RunningContainer | Error>();
  /** The paths in which containers have new data. */
  readonly written = new Set<string>();
  /** The `volumeCheck` of the latest start, by unit. */
  readonly volumeChecks = new Map<string, QuadletSource['volumeCheck']>();
  version = 'test';
  generated = 0;
  pulls = 0;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async generate({ text }: QuadletSource): Promise<string> {
    this.generated += 1;
    const wrong = parseUnitFile(text).options.find(({ name }) => this.unknownKeys.has(name));
    if (wrong === undefined) return `${text}\n[Service]\nExecStart=/bin/sleep infinity\n`;
    throw new Error(`unsupported key '${wrong.name}' in group '${wrong.section}'`);
  }

  async inspect({ unit }: Pick<QuadletSource, 'unit'>): Promise<InspectedContainer | undefined> {
    const found = this.running.get(unit);
    if (found instanceof Error) throw found;
    return found && { container: found, hasNewData: async (path) => this.written.has(path) };
  }

  async provideImages(
    { unit, text, volumeCheck }: QuadletSource,
    onPull: (image: string) => void,
    signal: AbortSignal,
  ): Promise<void> {
    this.volumeChecks.set(unit, volumeCheck);
    for (const { source } of neededImages(parseUnitFile(text), unit)) {
      if (this.images.has(source)) continue;
      this.pulls += 1;
      onPull(source);
      await this.#clock.sleep(this.registry.get(source) ?? 100, signal);
      signal.throwIfAborted();
      if (!this.registry.has(source))
        throw new ImagePullError(`cannot pull ${source}: manifest unknown`);
      this.images.add(source);
    }
  }
}
