import { createHash } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { NeededImage } from '@muster/core/quadlet/images';
import { ImagePullError } from '@muster/core/runtime/errors';
import { downloadSlice } from '@muster/core/recovery/restore';
import { linkSignals } from '@muster/core/runtime/signals';
import type { ManagerContext } from '../files/locations.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';

interface PullOptions extends ManagerContext {
  /** The directory for the files that capture each pull's error output. */
  readonly directory: string;
  /** Aborts the waiting for pulls. The pulls themselves continue. */
  readonly signal: AbortSignal;
}

export interface ImageToPull extends NeededImage {
  /** Further lines of the pull's service, such as `ExecStartPost=…`. */
  readonly commands?: readonly string[];
}

interface Pull {
  readonly ended: Promise<void>;
  readonly canceled: AbortController;
  waiting: number;
}

/**
 * Pulls images in transient services, which outlive musterd. The name of a service follows from the
 * image and its options. So all units share one pull, and the next musterd finds it.
 */
export class ImagePuller {
  readonly #options: PullOptions;
  readonly #pulls = new Map<string, Pull>();

  constructor(options: PullOptions) {
    this.#options = options;
  }

  /**
   * Pulls an image, or joins a pull that is running. `signal` stops it unless others wait for it.
   * @throws {ImagePullError}
   */
  async pull(image: ImageToPull, signal: AbortSignal): Promise<void> {
    const key = JSON.stringify([
      image.source,
      image.globalArgs,
      image.pullArgs,
      ...(image.commands ?? []),
    ]);
    const id = createHash('sha1').update(key).digest('hex').slice(0, 16);
    const service = `muster-image-${id}.service`;
    const earlier = this.#pulls.get(service);
    if (earlier?.canceled.signal.aborted === true) await Promise.allSettled([earlier.ended]);
    signal.throwIfAborted();
    const pull = this.#pulls.get(service) ?? this.#begin(service, image);
    const leave = (): void => {
      pull.waiting -= 1;
      if (pull.waiting === 0) pull.canceled.abort();
    };
    pull.waiting += 1;
    signal.addEventListener('abort', leave, { once: true });
    await pull.ended.finally(() => signal.removeEventListener('abort', leave));
  }

  #begin(service: string, image: ImageToPull): Pull {
    const canceled = new AbortController();
    const ended = this.#run(service, image, canceled.signal).finally(() =>
      this.#pulls.delete(service),
    );
    const pull = { ended, canceled, waiting: 0 };
    this.#pulls.set(service, pull);
    return pull;
  }

  async #run(service: string, image: ImageToPull, canceled: AbortSignal): Promise<void> {
    const { manager, env, directory, signal: closed } = this.#options;
    const systemctl = (verb: string): string[] => ['systemctl', `--${manager}`, verb, service];
    const log = join(directory, service);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const command = ['systemd-run', `--${manager}`, ...runArguments(service, image, log)];
    const { signal, unlink } = linkSignals([closed, canceled]);
    const untilEnd = { env, timeoutMs: Infinity, signal };
    let ran = await runProgram(command, untilEnd);
    // The service exists already if an earlier musterd began it. A start then waits for its end.
    if (ran.status !== 0) {
      const { stdout } = await runProgram(systemctl('is-active'), untilEnd);
      if (stdout.trim() === 'activating') ran = await runProgram(systemctl('start'), untilEnd);
    }
    unlink();
    closed.throwIfAborted();
    if (canceled.aborted)
      await runProgram(systemctl('stop'), { env, timeoutMs: commandTimeoutMs, signal: closed });
    // There is no such file if systemd could not start podman.
    const said = await readFile(log, 'utf8').catch(() => '');
    await rm(log, { force: true });
    if (ran.status === 0) return;
    const reason = pullFailureReason(said || ran.errorText);
    throw new ImagePullError(`cannot pull ${image.source}: ${reason}`);
  }
}

function runArguments(service: string, image: ImageToPull, log: string): string[] {
  const { source, globalArgs, pullArgs, environment, commands = [] } = image;
  // Make environment files optional, because one may be created only when the unit starts.
  const optional = environment.map((line) => line.replace(/^(EnvironmentFile=)-?/, '$1-'));
  // Each further command would truncate the file again.
  const mode = commands.length === 0 ? 'truncate' : 'append';
  const own = ['Type=oneshot', `Slice=${downloadSlice}`, `StandardError=${mode}:${log}`];
  const properties = [...own, ...optional, ...commands];
  const options = ['--quiet', '--collect', `--unit=${service}`, `--description=Pull of ${source}`];
  const pull = ['podman', ...globalArgs, 'image', 'pull', '--quiet', ...pullArgs, '--', source];
  return [...options, ...properties.map((property) => `--property=${property}`), ...pull];
}

/** Returns podman's error without the steps that only repeat the name of the image. */
export function pullFailureReason(errorOutput: string): string {
  return errorOutput
    .slice(Math.max(0, errorOutput.search(/^Error: /m)))
    .replace(/^Error: /, '')
    .replace(
      /(?:initializing source|reading manifest \S+ in|pinging container registry) \S+: /g,
      '',
    )
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, 500);
}
