import type { ContainerRuntime } from '@muster/core/interfaces/containers';
import type { RunningContainer } from '@muster/core/model/unit-state';
import { mayBeQuadlet } from '@muster/core/quadlet/stored-text';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';

export interface ContainerInspectorOptions extends ClockAndLog {
  readonly containers?: ContainerRuntime | undefined;
}

const retryMs = 30_000;

interface Inspection {
  readonly invocationId: string;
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
    const inspection: Inspection = { invocationId, retryAt: Infinity };
    this.#inspections.set(unit, inspection);
    if (!mayBeQuadlet(text) || unitFactsOf(unit, text).isOneshot) return undefined;
    containers?.inspect({ unit, text }).then(
      (container) => {
        inspection.container = container;
        if (container !== undefined) this.#onChange();
      },
      (err: unknown) => {
        inspection.retryAt = clock.monotonic() + retryMs;
        log.debug({ err, unit }, 'cannot inspect the container now');
      },
    );
    return undefined;
  }

  forget(unit: string): void {
    this.#inspections.delete(unit);
  }
}
