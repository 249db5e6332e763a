import { neededImages } from '@muster/core/quadlet/images';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { Environment } from '../files/locations.ts';
import { runProgram } from '../programs/run-program.ts';
import { PodmanError } from './podman-error.ts';

/** A container's health. `unchecked` means it has no check, and `absent` that it is not running. */
export type ContainerHealthStatus = 'healthy' | 'unhealthy' | 'starting' | 'unchecked' | 'absent';

type StatusByUnit = ReadonlyMap<string, ContainerHealthStatus>;

const format = '{{index .Labels "PODMAN_SYSTEMD_UNIT"}} {{.Status}}';
const timeoutMs = 10_000;

/**
 * Reads the health of containers from podman, which runs `HealthCmd=` on a timer of its own. Calls
 * that arrive while a `podman ps` is running share its result.
 */
export class ContainerHealthReader {
  readonly #env: Environment;
  readonly #closed = new AbortController();
  /** The running `podman ps` calls, by global arguments, since these may name another storage. */
  readonly #open = new Map<string, Promise<StatusByUnit>>();

  constructor(env: Environment) {
    this.#env = env;
  }

  /** Returns the health of a unit's container. @throws {PodmanError} */
  async verdictOn(unit: string, text: string): Promise<ContainerHealthStatus> {
    const hasArguments = /^(?:GlobalArgs|ContainersConfModule)=/m.test(text);
    const args = hasArguments ? (neededImages(parseUnitFile(text), unit)[0]?.globalArgs ?? []) : [];
    const key = JSON.stringify(args);
    const answer = this.#open.get(key) ?? this.#list(args).finally(() => this.#open.delete(key));
    this.#open.set(key, answer);
    return (await answer).get(unit) ?? 'absent';
  }

  close(): void {
    this.#closed.abort();
  }

  async #list(args: readonly string[]): Promise<StatusByUnit> {
    const options = { env: this.#env, timeoutMs, signal: this.#closed.signal };
    const command = ['podman', ...args, 'ps', '--format', format];
    const { status, stdout, errorText } = await runProgram(command, options);
    if (status !== 0) throw new PodmanError(`podman ps failed: ${errorText.trim().slice(0, 200)}`);
    const lines = stdout.split('\n');
    return new Map(lines.map((line) => [line.split(' ')[0] ?? '', parseHealthStatus(line)]));
  }
}

/** Parses the health from a line of `podman ps` that ends like `Up 22 seconds (unhealthy)`. */
function parseHealthStatus(line: string): ContainerHealthStatus {
  const known = ['healthy', 'unhealthy', 'starting'] as const;
  return known.find((verdict) => line.endsWith(`(${verdict})`)) ?? 'unchecked';
}
