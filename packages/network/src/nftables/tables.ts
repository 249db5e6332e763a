import { existsSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { MusterError } from '@muster/core/runtime/errors';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { runProgram } from '@muster/systemd/programs/run-program';
import type { ProgramResult } from '@muster/systemd/programs/run-program';
import type { TablePair } from './script.ts';

class NftablesError extends MusterError {
  readonly code = 'nftables';
}

interface TablesOptions {
  /** The name of the service that owns one table, and of its directory in /run. */
  readonly name: string;
  readonly description: string;
  readonly tables: TablePair<string>;
  /** A chain that both tables always have, with at least one rule. */
  readonly chain: string;
}

export const missingNft = 'nft is missing: install the package nftables';
const timeoutMs = 90_000;

/** Two tables of nftables with the same rules, and the service that owns one of them. */
export class NftTables {
  readonly #options: TablesOptions;
  readonly #service: string;
  readonly #servicePath: string;
  readonly #directory: string;

  constructor(options: TablesOptions) {
    this.#options = options;
    this.#service = `${options.name}.service`;
    this.#servicePath = `/run/systemd/system/${this.#service}`;
    this.#directory = `/run/${options.name}`;
  }

  /** Returns whether `load` has been tried in this boot, and not been undone by `remove`. */
  isInstalled(): boolean {
    return existsSync(this.#servicePath);
  }

  /** Returns why this machine cannot load a script, or null. It changes no rules. */
  async check(script: string): Promise<string | null> {
    const nft = findNft();
    if (nft === null) return missingNft;
    const path = this.#path('probe');
    await writeIfChanged(path, script);
    const { status, errorText } = await runToEnd(nft, '--check', '-f', path);
    if (status === 0) return null;
    return `nft refuses the rules, which need nftables 1.0.6, Linux 5.15 and CAP_NET_ADMIN: ${firstLine(errorText)}`;
  }

  /**
   * Replaces the rules. At least one table is in force throughout.
   * @param dropIns - further files for systemd, by path
   */
  async load(scripts: TablePair<string>, dropIns: Record<string, string> = {}): Promise<void> {
    const nft = requireNft();
    // The service's file comes first, because it is the sign that there are tables.
    const files = Object.entries({ [this.#servicePath]: this.#serviceText(nft), ...dropIns });
    const changes = [];
    for (const [path, text] of files) changes.push(await writeIfChanged(path, text));
    if (changes.includes(true)) await runOrThrow('systemctl', 'daemon-reload');
    await writeIfChanged(this.#path('ordinary'), scripts.ordinary);
    await runOrThrow(nft, '-f', this.#path('ordinary'));
    await writeIfChanged(this.#path('owned'), scripts.owned);
    await runOrThrow('systemctl', 'restart', this.#service);
  }

  /** Runs commands of nft as one transaction. Only the ordinary table accepts them. */
  async change(commands: string): Promise<void> {
    await runOrThrow(requireNft(), commands);
  }

  /** Returns nft's JSON for the objects of a kind, such as `counters`, or null without the table. */
  async list(kind: string, table: keyof TablePair<string>): Promise<string | null> {
    const listing = ['list', kind, 'table', 'inet', this.#options.tables[table]];
    const { status, stdout } = await runToEnd(requireNft(), '--json', ...listing);
    return status === 0 ? stdout : null;
  }

  /** `nft flush table` leaves the chains of the ordinary table, so this looks for its rules. */
  async areLoaded(): Promise<boolean> {
    const { tables, chain } = this.#options;
    const nft = requireNft();
    const owned = await runToEnd(nft, `list chain inet ${tables.owned} ${chain}`);
    const ordinary = await runToEnd(nft, '--json', `list chain inet ${tables.ordinary} ${chain}`);
    if (owned.status !== 0 || ordinary.status !== 0) return false;
    const { nftables }: { nftables: readonly object[] } = JSON.parse(ordinary.stdout);
    return nftables.some((entry) => 'rule' in entry);
  }

  /** Removes the tables, the service and the given drop-ins. */
  async remove(...dropIns: readonly string[]): Promise<void> {
    if (this.isInstalled()) await runOrThrow('systemctl', 'stop', this.#service);
    const [nft, table] = [findNft(), `table inet ${this.#options.tables.ordinary}`];
    if (nft !== null) await runOrThrow(nft, `add ${table}; delete ${table}`);
    for (const path of [this.#directory, ...dropIns, this.#servicePath])
      await rm(path, { recursive: true, force: true });
    await runOrThrow('systemctl', 'daemon-reload');
  }

  #path(script: string): string {
    return `${this.#directory}/${script}.nft`;
  }

  /**
   * An owned table ends with its process. `nft -i` therefore reads a FIFO that never ends, and the
   * ordinary table is loaded again at the end, in case a flush has removed it. `nft -i` goes on
   * after an error, so only the listing shows that the table is loaded.
   */
  #serviceText(nft: string): string {
    const { description, tables, chain } = this.#options;
    return `[Unit]
Description=${description}
DefaultDependencies=no
IgnoreOnIsolate=yes
StartLimitIntervalSec=0

[Service]
WorkingDirectory=${this.#directory}
ExecStart=/bin/sh -ec 'rm -f input; mkfifo input; exec <>input; echo include \\\\"${this.#path('owned')}\\\\" >input; exec ${nft} -i'
ExecStartPost=/bin/sh -c 'until ${nft} list chain inet ${tables.owned} ${chain} >/dev/null 2>&1; do sleep 0.1; done'
ExecStopPost=-${nft} -f ${this.#path('ordinary')}
TimeoutStartSec=30s
Restart=always
OOMScoreAdjust=-900
Slice=muster.slice
`;
  }
}

/** Returns the path of the cgroup2 hierarchy below /sys/fs/cgroup. */
export function cgroupPrefix(): string {
  return existsSync('/sys/fs/cgroup/cgroup.controllers') ? '' : 'unified/';
}

export function findNft(): string | null {
  const paths = ['/usr/sbin', '/sbin', '/usr/bin', '/usr/local/sbin'].map((top) => `${top}/nft`);
  return paths.find((path) => existsSync(path)) ?? null;
}

function requireNft(): string {
  const nft = findNft();
  if (nft === null) throw new NftablesError(missingNft);
  return nft;
}

/** Returns whether the file had another content. */
async function writeIfChanged(path: string, text: string): Promise<boolean> {
  if ((await readFileIfPresent(path)) === text) return false;
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await writeFileAtomically(path, text, { mode: 0o644, gid: 0 });
  return true;
}

/** Throws unless the program has an exit status, because a timeout says nothing about the rules. */
async function runToEnd(...command: readonly string[]): Promise<ProgramResult> {
  const result = await runProgram(command, { timeoutMs });
  if (result.status === null) throw new NftablesError(result.errorText);
  return result;
}

/** Returns the program's output. */
export async function runOrThrow(...command: readonly string[]): Promise<string> {
  const { status, stdout, errorText } = await runToEnd(...command);
  if (status !== 0) throw new NftablesError(`${command[0]} failed: ${firstLine(errorText)}`);
  return stdout;
}

function firstLine(output: string): string {
  return output.trim().split('\n', 1).join().slice(0, 200);
}
