import { verifyConfinedText } from '@muster/core/confinement/confine-unit';
import { readConfinedMark } from '@muster/core/confinement/mark';
import type { ProbeRequest } from '@muster/core/interfaces/prober';
import type { HealthCheck } from '@muster/core/options/health-check';
import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import type { Log } from '@muster/core/runtime/log';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { lastOption, tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';

/** A service's health check, with the text of the unit file that defines it. */
export interface ServiceHealthCheck extends Pick<ProbeRequest, 'route'> {
  readonly check: HealthCheck;
  readonly text: string;
  /** Changes with everything that can change the result of a probe. */
  readonly key: string;
}

/** The `key` of a container that has `HealthCmd=` and no `Check=`. */
export const podmanHealthCheckKey = 'advisory';

const healthCommand: HealthCheck = {
  probe: { type: 'container' },
  intervalMs: 5_000,
  timeoutMs: 2_000,
  startMs: 0,
  restartMs: null,
};

export interface RunningServiceFile {
  readonly hash: string;
  /** Null if etcd no longer has the file. */
  readonly text: string | null;
  readonly checked: ServiceHealthCheck | null;
}

/** Caches the unit file that each service of this machine runs with, and its health check. */
export class ServiceFileCache {
  readonly #log: Pick<Log, 'debug'>;
  readonly #files = new Map<string, RunningServiceFile>();
  readonly #data = new WeakMap<RunningServiceFile, readonly string[]>();

  constructor(log: Pick<Log, 'debug'>) {
    this.#log = log;
  }

  /** Returns null if the file has not been read, and for a unit that is no service. */
  get(input: UnitInput): RunningServiceFile | null {
    const file = this.#files.get(input.unit);
    return file?.hash === hashOf(input) ? file : null;
  }

  /** Returns `UnitFacts.data` of each service. A file is parsed for it only on the first call. */
  unitData(): ReadonlyMap<string, readonly string[]> {
    return new Map(
      [...this.#files].map(([unit, file]) => {
        const data = this.#data.get(file) ?? unitFactsOf(unit, file.text).data;
        this.#data.set(file, data);
        return [unit, data];
      }),
    );
  }

  forget(unit: string): void {
    this.#files.delete(unit);
  }

  /** Reads the files that are missing. If that fails, the next call tries again. */
  async read(inputs: readonly UnitInput[], source: UnitFileReader): Promise<void> {
    const missing = inputs.filter((input) => this.isMissing(input));
    if (missing.length === 0) return;
    try {
      const texts = await source.unitFiles(missing.map(hashOf));
      for (const input of missing) {
        const hash = hashOf(input);
        const text = texts.get(hash) ?? null;
        this.#files.set(input.unit, { hash, text, checked: checkIn(input.unit, text ?? '') });
      }
    } catch (err) {
      this.#log.debug({ err }, 'cannot read unit files now; the states of their units wait');
    }
  }

  /** Returns whether the unit is a loaded service whose file has not been read yet. */
  isMissing(input: UnitInput): boolean {
    const isService = input.loaded !== null && input.unit.endsWith('.service');
    return isService && hashOf(input) !== '' && this.get(input) === null;
  }
}

function hashOf({ checkpoint, assignment }: UnitInput): string {
  // After a crash of musterd, the pending job may have started the unit with its new file.
  const begun = checkpoint?.pending === 'stop' ? undefined : checkpoint?.begins?.hash;
  return begun ?? (checkpoint?.hash || (assignment?.hash ?? ''));
}

function checkIn(unit: string, text: string): ServiceHealthCheck | null {
  // Never run the check command of an invalid confined unit, even if a unit of its name is active.
  if (readConfinedMark(text) !== null && verifyConfinedText(unit, text).length > 0) return null;
  if (/^Check=/m.test(text) || unitFactsOf(unit, text).routing.routes !== undefined) {
    const { check, routes } = unitFactsOf(unit, text).requirements;
    const key = JSON.stringify([check?.probe, check?.timeoutMs]);
    return check && { check, text, key, route: routes?.[0] };
  }
  const file = text.includes('\nHealthCmd=') ? tryParseUnitFile(text) : null;
  if (file === null || quadletTypeIn(file) !== 'container') return null;
  const command = lastOption(file, 'Container', 'HealthCmd') ?? '';
  if (command === '' || command === 'none' || unitFactsOf(unit, text).isOneshot) return null;
  return { check: healthCommand, text, key: podmanHealthCheckKey };
}
