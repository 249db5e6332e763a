import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { uptime } from 'node:os';
import type { Environment } from '@muster/host/config/config-sources';
import { writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { runProgram } from '@muster/systemd/programs/run-program';
import base from './base.pl' with { type: 'text' };
import grub from './grub.pl' with { type: 'text' };
import guard from './guard.pl' with { type: 'text' };
import keep from './keep.pl' with { type: 'text' };
import main from './main.pl' with { type: 'text' };
import network from './network.pl' with { type: 'text' };
import restore from './restore.pl' with { type: 'text' };
import shutdown from './shutdown.pl' with { type: 'text' };
import sticky from './sticky.pl' with { type: 'text' };
import witness from './witness.pl' with { type: 'text' };

export interface UndoRefusal {
  /** docs/reference/updates.md explains the codes. */
  readonly code:
    | 'unsupported-system'
    | 'separate-file-system'
    | 'no-space'
    | 'dpkg-unfinished'
    | 'keep-failed'
    | 'dpkg-has-run'
    | 'files-damaged'
    | 'sticky-program-ran'
    | 'unknown-boot-loader';
  /** A path, a unit or an error message. */
  readonly detail?: string;
}

/** The mistake that the guard would make, because no gateway or apt source has answered. */
export type NetworkWarning = 'misses-lost-network' | 'blames-outage';

export interface UndoStatus {
  readonly frozenAt: number;
  /**
   * `undone` includes an undo that is deferred to the shutdown, because the update has replaced
   * systemd. `rebooted` means that the update was undone in an earlier boot.
   */
  readonly state: 'unprotected' | 'installing' | 'kept' | 'undoing' | 'undone' | 'rebooted';
  /** With a cause the update has failed, even if the undo was refused. */
  readonly cause?:
    | 'ordered'
    | 'interrupted'
    | 'boot-failed'
    | 'musterd-down'
    | 'no-network'
    | 'cannot-join'
    | 'no-space';
  /** The reason why an undo would be refused now. */
  readonly refusal?: UndoRefusal;
  /** The failure of the last attempt to undo, which the guard repeats. */
  readonly error?: string;
  readonly warning?: NetworkWarning;
}

interface Ability {
  readonly refusal?: UndoRefusal;
  /** Whether the old system returns if the updated one does not boot. */
  readonly bootsOnce: boolean;
  readonly warning?: NetworkWarning;
}

interface Protection {
  readonly frozenAt: number;
  /** The endpoints of etcd on other machines. */
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** The number of those servers that have to run for this machine to have a cluster. */
  readonly quorum: number;
  readonly stickyUnits: readonly string[];
  readonly leavesBootLoader: boolean;
  /** Without room for the old files, the command does not run, and the cause is `no-space`. */
  readonly needsRoom: boolean;
}

/** Keeps a machine's files from before an update, and puts them back. */
export interface UpdateUndo {
  ability(servers: Protection['servers']): Promise<Ability>;
  /**
   * Returns a prefix for the command line that installs. It keeps the old files and starts the
   * guard. If that is impossible, the state is `unprotected`, and the command normally still runs.
   */
  protect(protection: Protection): Promise<string[]>;
  /** Returns null if nothing is kept. */
  status(): Promise<UndoStatus | null>;
  /** Resolves when the undo is done or refused. It can be repeated, and does not reboot. */
  undo(): Promise<void>;
  /** Removes the old files, the guard and the status. @throws during an installation or an undo */
  discard(): Promise<void>;
  /** Tells the guard that etcd answers, which it believes for 20 s. */
  noteContact(stickyUnits: readonly string[]): Promise<void>;
}

const home = '/.muster-undo';
const runDirectory = '/run/muster-undo';

/** Returns the text of the Perl program. main.pl lists its verbs. */
export function undoProgram(): string {
  return [base, keep, restore, shutdown, sticky, grub, guard, witness, network, main].join('\n');
}

/** Runs the undo program on this machine. */
export class KeptSystem implements UpdateUndo {
  readonly #env: Environment;

  constructor(options: { readonly env: Environment }) {
    this.#env = options.env;
  }

  async ability(servers: Protection['servers']): Promise<Ability> {
    const fields = await this.#run(await currentProgram(), 'ability', toList(servers));
    return { ...findingsIn(fields), bootsOnce: fields.get('boots-once') === 'yes' };
  }

  async protect(protection: Protection): Promise<string[]> {
    const { frozenAt, servers, quorum, stickyUnits, leavesBootLoader, needsRoom } = protection;
    const verb = leavesBootLoader ? ['protect', '--no-boot-entry'] : ['protect'];
    if (needsRoom) verb.push('--needs-room');
    const lists = [toList(servers), stickyUnits.join(' ')];
    return [...(await currentProgram()), ...verb, String(frozenAt), String(quorum), ...lists];
  }

  /** Returns UNIT=PATH for each program that one of these units runs. */
  async programsOf(units: readonly string[]): Promise<string[]> {
    const fields = await this.#run(await currentProgram(), 'programs', ...units);
    return [...fields].flatMap(([unit, paths]) =>
      paths.split(' ').map((path) => `${unit}=${path}`),
    );
  }

  async status(): Promise<UndoStatus | null> {
    if (!existsSync(`${home}/state`)) return null;
    const fields = await this.#run(await keptProgram(), 'status');
    const state = fields.get('state') as UndoStatus['state'] | undefined;
    if (state === undefined) return null;
    const cause = fields.get('cause') as UndoStatus['cause'];
    const error = fields.get('error');
    return {
      frozenAt: Number(fields.get('id')),
      state,
      ...(cause !== undefined && { cause }),
      ...(error !== undefined && { error }),
      ...findingsIn(fields),
    };
  }

  undo(): Promise<void> {
    return this.#change('undo');
  }

  discard(): Promise<void> {
    return this.#change('discard');
  }

  async noteContact(stickyUnits: readonly string[]): Promise<void> {
    await writeRunFile('contact', [uptime(), ...stickyUnits].join('\n'));
  }

  /** A unit of its own outlives musterd, and may write to /usr even if musterd may not. */
  async #change(verb: 'undo' | 'discard'): Promise<void> {
    if (!existsSync(home)) return;
    const unit = ['--quiet', '--collect', '--wait', '--property=SyslogIdentifier=muster-undo'];
    await this.#run(['systemd-run', ...unit, '--', ...(await keptProgram())], verb);
  }

  async #run(
    program: readonly string[],
    verb: string,
    ...args: string[]
  ): Promise<Map<string, string>> {
    const options = { env: this.#env, timeoutMs: 10 * 60_000 };
    const { status, stdout, errorText } = await runProgram([...program, verb, ...args], options);
    if (status !== 0) {
      const reason = errorText.trim() || "see 'journalctl -t muster-undo'";
      throw new Error(`the step '${verb}' of the rollback program has failed: ${reason}`);
    }
    const lines = [...stdout.matchAll(/^(\S+) (.*)$/gm)];
    return new Map(lines.map(([, name = '', value = '']) => [name, value]));
  }
}

async function writeRunFile(name: string, text: string): Promise<string> {
  const path = `${runDirectory}/${name}`;
  await mkdir(runDirectory, { recursive: true, mode: 0o700 });
  await writeFileAtomically(path, text, 0o600);
  return path;
}

async function currentProgram(): Promise<string[]> {
  return ['/usr/bin/perl', await writeRunFile('program.pl', undoProgram())];
}

/** The version that has written the records also reads them, even if muster was updated since. */
async function keptProgram(): Promise<string[]> {
  if (!existsSync(`${home}/run`)) return currentProgram();
  return ['/usr/bin/env', `LD_LIBRARY_PATH=${home}/runtime`, 'LC_ALL=C', `${home}/run`];
}

function toList(servers: Protection['servers']): string {
  return servers.map(({ host, port }) => `${host}:${port}`).join(' ');
}

function findingsIn(fields: ReadonlyMap<string, string>): Pick<Ability, 'refusal' | 'warning'> {
  const code = fields.get('refusal') as UndoRefusal['code'] | undefined;
  const warning = fields.get('warning') as NetworkWarning | undefined;
  const detail = fields.get('detail');
  return {
    ...(code !== undefined && { refusal: { code, ...(detail !== undefined && { detail }) } }),
    ...(warning !== undefined && { warning }),
  };
}
