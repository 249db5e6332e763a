import { hash } from 'node:crypto';
import { chmod, chown, mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '@muster/core/runtime/clock';
import { errorCodeOrText, fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import type { Config } from '@muster/host/config/config-model';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { certificateFileName, renderHaproxyConfig, renderCrtList } from '../haproxy/config-file.ts';
import { credentialsInProxyConfig } from '../haproxy/structure.ts';
import type { HaproxyCommand, HaproxyRuntimeState, SessionSelection } from '../haproxy/commands.ts';
import type { ProxyMachineSettings, StaticProxyConfig } from '../haproxy/config-file.ts';
import type { WorkerCounters } from '../haproxy/counters.ts';
import type { BackendTables } from '../haproxy/tables.ts';
import { remoteAddressesOfUser } from './connections.ts';
import {
  describeDirectiveLine,
  findProxyUser,
  findUnsafeDirective,
  redactDirectiveValues,
  runHaproxyCheck,
} from './haproxy-check.ts';
import type { HaproxyUidGid } from './haproxy-check.ts';
import {
  endHaproxySessions,
  holdHaproxyWorker,
  inspectHaproxy,
  readHaproxyCounters,
  reloadHaproxy,
  sendHaproxyCommands,
} from './haproxy-sockets.ts';
import type { HeldWorker } from './haproxy-sockets.ts';
import type { HaproxyDriver, PersistedProxyState } from './haproxy-driver.ts';

interface LocalOptions {
  readonly config: Pick<Config, 'state' | 'runtime'>;
  readonly clock: Clock;
  /** Defaults to the system's `haproxy`. */
  readonly program?: string;
  /** Defaults to ports 80 and 443 on all addresses. */
  readonly listen?: Pick<ProxyMachineSettings, 'addresses' | 'httpPort' | 'httpsPort'>;
}

/**
 * Controls the HAProxy of this machine. Its directories are beside those of musterd, which HAProxy
 * may not enter. musterd's state is a comment in HAProxy's file, so that both change atomically.
 */
export class LocalHaproxy implements HaproxyDriver {
  readonly #options: LocalOptions;
  readonly #directory: string;
  readonly #certificates: string;
  readonly #runtime: string;
  readonly #oldWorkers = new Set<HeldWorker>();
  #knownUser: HaproxyUidGid | null = null;

  constructor(options: LocalOptions) {
    this.#options = options;
    this.#directory = `${join(options.config.state, '.')}-proxy`;
    this.#certificates = join(this.#directory, 'certs');
    this.#runtime = `${join(options.config.runtime, '.')}-proxy`;
  }

  async load(): Promise<PersistedProxyState | null> {
    const text = await readFileIfPresent(join(this.#directory, 'haproxy.cfg'));
    const [, sum, json = ''] = /\n# state 1 (\w+) ([^\n]+)\n$/.exec(text ?? '') ?? [];
    return sum === hash('sha256', json) ? (JSON.parse(json) as PersistedProxyState) : null;
  }

  async save(stored: PersistedProxyState): Promise<void> {
    const json = JSON.stringify(stored);
    const { structure, trial, tables } = stored;
    let text = await this.#textOf(trial ?? structure, tables);
    // Guard new directives so that only a reload reads them. A fresh start uses the proven ones.
    if (trial !== null && !isDeepStrictEqual(trial.directives, structure.directives))
      text = `.if defined(HAPROXY_MWORKER_REEXEC)\n${text}.else\n${await this.#textOf(structure, tables)}.endif\n`;
    await this.#write(
      join(this.#directory, 'haproxy.cfg'),
      `# musterd replaces this file. Put your own lines into route-haproxy credentials.\n${text}# state 1 ${hash('sha256', json)} ${json}\n`,
    );
  }

  async certificates(): Promise<ReadonlySet<string>> {
    return new Set(await readdir(this.#certificates).catch(fallbackOnErrorCodes(['ENOENT'], [])));
  }

  addCertificate(file: string, value: Uint8Array): Promise<void> {
    return this.#write(join(this.#certificates, file), value);
  }

  async prune(structure: StaticProxyConfig): Promise<void> {
    const used = new Set(
      [...credentialsInProxyConfig(structure).values()].map(certificateFileName),
    );
    used.add(renderCrtList(structure).file);
    for (const file of await this.certificates())
      if (!used.has(file)) await rm(join(this.#certificates, file), { force: true });
  }

  removeAll(): Promise<void> {
    this.#knownUser = null;
    return rm(this.#directory, { recursive: true, force: true });
  }

  async check(structure: StaticProxyConfig, signal: AbortSignal): Promise<string | null> {
    const { program = 'haproxy' } = this.#options;
    const user = await this.#user();
    const path = join(this.#directory, 'check.cfg');
    const text = await this.#textOf(structure, {});
    await this.#write(path, text);
    try {
      const refusal = await runHaproxyCheck(program, path, user, signal);
      if (refusal === null) return await findUnsafeDirective(structure, user);
      const { directives } = structure;
      return (
        redactDirectiveValues(refusal.message, directives) +
        describeDirectiveLine(refusal.line, text, directives)
      );
    } finally {
      await rm(path, { force: true });
    }
  }

  async reload(signal: AbortSignal): Promise<string | null> {
    const worker = await holdHaproxyWorker(this.#runtime);
    const message = await reloadHaproxy(this.#runtime, this.#options.clock, signal).catch(
      (error: unknown) => {
        worker.release();
        throw error;
      },
    );
    if (message === null) this.#oldWorkers.add(worker);
    else worker.release();
    return message && redactDirectiveValues(message, (await this.load())?.trial?.directives ?? []);
  }

  inspect(): Promise<HaproxyRuntimeState | null> {
    return inspectHaproxy(this.#runtime);
  }

  send(commands: readonly HaproxyCommand[]): Promise<void> {
    return sendHaproxyCommands(this.#runtime, commands);
  }

  async connections(): Promise<ReadonlySet<string>> {
    return remoteAddressesOfUser((await this.#user()).uid);
  }

  endSessions(selection: SessionSelection): Promise<boolean> {
    return endHaproxySessions(this.#runtime, selection);
  }

  async counters(): Promise<WorkerCounters[]> {
    const all = [await readHaproxyCounters(this.#runtime)];
    for (const worker of this.#oldWorkers) {
      const counters = await worker.counters();
      all.push(counters);
      if (counters?.isFinal === false) continue;
      worker.release();
      this.#oldWorkers.delete(worker);
    }
    return all.filter((each) => each !== null);
  }

  async #user(): Promise<HaproxyUidGid> {
    return (this.#knownUser ??= await findProxyUser());
  }

  /** Renders the configuration, and writes the `crt-list` file that it refers to. */
  async #textOf(structure: StaticProxyConfig, tables: BackendTables): Promise<string> {
    const { file, text } = renderCrtList(structure);
    const list = join(this.#certificates, file);
    if (((await readFileIfPresent(list)) ?? '') !== text) await this.#write(list, text);
    // A kernel that has IPv6 binds `::` even if no interface has such an address.
    const hasIpv6 = (await readFileIfPresent('/proc/net/if_inet6')) !== null;
    return renderHaproxyConfig(structure, tables, {
      certificates: this.#certificates,
      runtime: this.#runtime,
      addresses: hasIpv6 ? ['0.0.0.0', '::'] : ['0.0.0.0'],
      httpPort: 80,
      httpsPort: 443,
      ...this.#options.listen,
    });
  }

  async #write(path: string, content: string | Uint8Array): Promise<void> {
    const { gid } = await this.#user();
    try {
      for (const directory of [this.#directory, this.#certificates]) {
        await mkdir(directory, { recursive: true, mode: 0o700 });
        await chown(directory, process.getuid?.() ?? 0, gid);
        await chmod(directory, 0o750);
      }
      await rm(`${path}.tmp`, { force: true });
      await writeFileAtomically(path, content, { mode: 0o640, gid }, `${path}.tmp`);
    } catch (cause) {
      throw new Error(`cannot write to ${this.#directory} (${errorCodeOrText(cause)})`, { cause });
    }
  }
}
