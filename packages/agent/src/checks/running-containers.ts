import type { ContainerRuntime, InspectedContainer } from '@muster/core/interfaces/containers';
import type { RunningContainer } from '@muster/core/model/unit-state';
import { mayBeQuadlet } from '@muster/core/quadlet/stored-text';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';

export interface ContainerInspectorOptions extends ClockAndLog {
  readonly containers?: ContainerRuntime | undefined;
}

const retryMs = 30_000;
const volumePollMs = 500;
/** The pause after a look at the volumes is at least this many times as long as the look. */
const volumePauseFactor = 20;

interface Inspection {
  readonly invocationId: string;
  readonly ended: AbortController;
  /** Infinity unless the inspection has failed. */
  retryAt: number;
  container?: RunningContainer | undefined;
}

/** Asks podman once for each run of a container what it runs with. No pass waits for the answer. */
export class ContainerInspector {
  readonly #options: ContainerInspectorOptions;
  readonly #onChange: () => void;
  readonly #inspections = new Map<string, Inspection>();

  constructor(options: ContainerInspectorOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
  }

  /** Returns the container of an active run, or undefined if there is none or it is not known yet. */
  of(unit: string, invocationId: string, text: string): RunningContainer | undefined {
    const { containers, clock, log } = this.#options;
    const known = this.#inspections.get(unit);
    if (known?.invocationId === invocationId && clock.monotonic() < known.retryAt)
      return known.container;
    this.forget(unit);
    const inspection: Inspection = {
      invocationId,
      ended: new AbortController(),
      retryAt: Infinity,
    };
    this.#inspections.set(unit, inspection);
    if (!mayBeQuadlet(text) || unitFactsOf(unit, text).isOneshot) return undefined;
    containers?.inspect({ unit, text }).then(
      (found) => found && this.#watch(inspection, found),
      (err: unknown) => {
        inspection.retryAt = clock.monotonic() + retryMs;
        log.debug({ err, unit }, 'cannot inspect the container now');
      },
    );
    return undefined;
  }

  forget(unit: string): void {
    this.#inspections.get(unit)?.ended.abort();
    this.#inspections.delete(unit);
  }

  close(): void {
    for (const unit of this.#inspections.keys()) this.forget(unit);
  }

  /** Publishes a container, and again whenever one more of its unkept volumes has got new data. */
  async #watch(inspection: Inspection, found: InspectedContainer): Promise<void> {
    const { clock } = this.#options;
    const { signal } = inspection.ended;
    const { container } = found;
    const written = new Set<string>();
    while (!signal.aborted) {
      const [before, begin] = [written.size, clock.monotonic()];
      for (const path of container.unkeptVolumes)
        if (!written.has(path) && (await found.hasNewData(path))) written.add(path);
      if (inspection.container === undefined || written.size > before) {
        inspection.container = {
          ...container,
          ...(written.size > 0 && { writtenVolumes: [...written] }),
        };
        this.#onChange();
      }
      if (written.size === container.unkeptVolumes.length) return;
      const pauseMs = (clock.monotonic() - begin) * volumePauseFactor;
      await clock.sleep(Math.max(volumePollMs, pauseMs), signal);
    }
  }
}
