import { spawn } from 'node:child_process';
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { resolve } from 'node:path';

const wakeEveryMs = 1_000;

/** The result of a command. `status` is null if a signal ended it. */
export interface Ran {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** What the machines of a lab can boot: the files of this system, or a release of Debian. */
export const knownSystems = ['host', 'trixie', 'sid'] as const;
export type LabSystem = (typeof knownSystems)[number];

/**
 * For `describe.each(labSystems)('… on %s', (system) => …)`. Tests that depend on systemd run with
 * the version of this system and with that of Debian 13, so their files need `root:trixie`.
 * TEST_LAB_SYSTEMS names other systems, and `npm run test:lab` sets it to Debian 13 alone.
 */
export const labSystems: readonly LabSystem[] = (
  process.env['TEST_LAB_SYSTEMS'] ?? 'host trixie'
).split(' ') as LabSystem[];

export interface UpOptions {
  /**
   * Chooses the shape "installed": the machines get the .deb, and `init` and `join` make this many
   * of them servers and the others workers. Absent: musterd is set up by hand, and etcd runs beside
   * the machines.
   */
  readonly servers?: number;
  /** Default: `host`, with `servers` `bare-trixie`. Bare systems have neither Node.js nor etcd. */
  readonly system?: LabSystem | 'podman' | 'ha' | 'bare-bookworm' | 'bare-trixie';
  /** Directories of this system that are mounted in the machines, read-only. */
  readonly binds?: readonly string[];
  /**
   * Directory with the machines' musterd.cjs and musterctl.cjs, and for `servers` with muster.deb.
   * Default: `dist` of this checkout.
   */
  readonly dist?: string;
  /** Number of etcd's members; 0: no etcd and no musterd. Default: 1. */
  readonly etcd?: 0 | 1 | 3 | 5;
  /**
   * The machines get the host names, ids and addresses of the lab with this name. Default: this
   * lab.
   */
  readonly as?: string;
  /** The services of a machine get CAP_NET_ADMIN, which network isolation needs. */
  readonly netAdmin?: boolean;
  /** The machines get this system's loop devices, and share the directory /mnt/shared. */
  readonly storage?: boolean;
  /** false: the machines have no musterd. Default: true. */
  readonly musterd?: boolean;
  /** Environment of every musterd, for example `{ MUSTER_MACHINE_TTL: '4s' }`. */
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * For `UpOptions` of tests in which no machine has to be found absent. With this lease, machines and
 * the leader stay present while a busy computer holds them up.
 */
export const longLease = { env: { MUSTER_MACHINE_TTL: '40s' } } as const;

/** The direction in which a network cable is cut, as seen from the machine. */
export type CableWay = 'in' | 'out';

/** What is wrong with the link of a machine. */
export interface BadLink {
  /** What the machine sends arrives this many ms later. */
  readonly delay?: number;
  /** The delay is up to this many ms shorter or longer. Packets keep their order. */
  readonly jitter?: number;
  /** This percentage of the packets that the machine sends is lost. */
  readonly loss?: number;
  /** Packets of more bytes are dropped silently, in both directions. */
  readonly mtu?: number;
}

type PowerState = 'off' | 'booting' | 'running';

export interface LabStatus {
  readonly name: string;
  /** false: the lab does not exist, or its `up` has not finished. */
  readonly stands: boolean;
  /** Machines 1 to this number have a member of etcd; 0: the shape is not "installed". */
  readonly servers: number;
  /** The endpoints of etcd, which can be reached only in the lab's network. */
  readonly endpoints: readonly string[];
  readonly machines: readonly MachineStatus[];
  readonly etcd: readonly {
    readonly member: number;
    readonly address: string;
    readonly state: PowerState;
    readonly pid: number | null;
    readonly cut: boolean;
  }[];
}

/** The facts about a machine that stay the same as long as its lab exists. */
export interface MachineIdentity {
  /** The number of the machine, from 1. */
  readonly machine: number;
  /** The host name. */
  readonly name: string;
  /** The machine-id. */
  readonly id: string;
  readonly address: string;
  /** Path of musterd's API socket on this system. */
  readonly socket: string;
}

export interface MachineStatus extends MachineIdentity {
  readonly state: PowerState;
  /** The pid of the machine's init on this system; null: the machine is off. */
  readonly pid: number | null;
  readonly cut: boolean;
}

/** The result of one check by `waitFor`. `done` ends the waiting; `saw` is part of the error. */
export type Probed<T> =
  { readonly done: true; readonly value: T } | { readonly done: false; readonly saw: string };

const repository = resolve(import.meta.dirname, '../../../..');
const probePauseMs = { least: 50, most: 1_000 };

/**
 * Returns a name for a lab that no other run uses. `suffix` distinguishes the labs of one run, in
 * which two test files may have one at the same time.
 */
export function testLabName(suffix = `p${process.pid.toString(36)}`): string {
  return `${process.env['TEST_LAB_NAME'] ?? `test-${process.pid}`}-${suffix}`;
}

/** Runs `scripts/lab`. If it fails, the methods throw an error with the command and its output. */
export class Lab {
  readonly name: string;

  readonly #sockets = new Map<number, string>();

  constructor(name = testLabName()) {
    this.name = name;
  }

  /**
   * Removes leftovers, boots machines 1 to `machines`, and returns when systemd answers on each.
   */
  async up(machines: number, options: UpOptions = {}): Promise<void> {
    const { etcd = 1, musterd = true, env = {}, as, system, binds = [], dist } = options;
    const args = etcd === 0 ? ['--no-etcd'] : ['--etcd', String(etcd)];
    if (options.servers !== undefined) args.push('--installed', '--servers', `${options.servers}`);
    if (!musterd) args.push('--no-musterd');
    if (options.netAdmin === true) args.push('--net-admin');
    if (options.storage === true) args.push('--storage');
    if (as !== undefined) args.push('--as', as);
    if (system !== undefined) args.push('--system', system);
    if (dist !== undefined) args.push('--dist', dist);
    for (const directory of binds) args.push('--bind', directory);
    for (const [key, value] of Object.entries(env)) args.push('--env', `${key}=${value}`);
    await this.#lab(['up', String(machines), ...args]);
  }

  /** Builds the .deb of this checkout, unless it is up to date. @returns its path */
  async package(): Promise<string> {
    return (await this.#lab(['package'])).trim();
  }

  /** Removes everything of this lab, even after an interrupted `up`. */
  async down(): Promise<void> {
    await this.#lab(['down']);
  }

  async status(): Promise<LabStatus> {
    const status: LabStatus = JSON.parse(await this.#lab(['status', '--json']));
    return status;
  }

  /** @throws if this lab has no such machine */
  async machine(machine: number): Promise<MachineStatus> {
    const found = (await this.status()).machines.find((each) => each.machine === machine);
    if (found === undefined) throw new Error(`lab ${this.name} has no machine ${machine}`);
    return found;
  }

  /** Runs a shell command as root in the machine. @returns its standard output, trimmed */
  async sh(machine: number, command: string): Promise<string> {
    return (await this.#lab(['sh', String(machine), 'sh', '-c', command])).trim();
  }

  /** The same as `sh`, for commands that may fail. `stdin` is the input of the command. */
  async try(machine: number, command: string, stdin = ''): Promise<Ran> {
    return run('scripts/lab', ['--name', this.name, 'sh', String(machine), 'sh', '-c', command], {
      stdin,
    });
  }

  /**
   * Runs a command of this system in the lab's network, where it can reach etcd and the machines.
   */
  async net(...command: readonly string[]): Promise<string> {
    return (await this.#lab(['net', ...command])).trim();
  }

  /** Like `net`, for a program that keeps running. The caller has to end it. */
  spawnInNet(
    command: readonly string[],
    env: UpOptions['env'] = {},
  ): ChildProcessWithoutNullStreams {
    const options = { cwd: repository, env: { ...process.env, ...env } };
    return spawn('scripts/lab', ['--name', this.name, 'net', ...command], options);
  }

  /** Cuts the power: no connection is closed, and no process can react. */
  async kill(machine: number): Promise<void> {
    await this.#lab(['kill', String(machine)]);
  }

  /**
   * Waits until a machine that shuts down can be booted. While the lab cleans up after it, the state
   * is `booting`, as during a reboot.
   */
  async untilOff(machine: number): Promise<void> {
    const probe = async (): Promise<Probed<void>> => {
      const { state } = await this.machine(machine);
      return state === 'off' ? { done: true, value: undefined } : { done: false, saw: state };
    };
    await waitFor(`machine ${machine} to be off`, probe, 110_000);
  }

  /**
   * Boots a machine that is off, with its old disk and an empty /run. Returns when systemd answers.
   */
  async boot(machine: number): Promise<void> {
    await this.#lab(['boot', String(machine)]);
  }

  /** Stops all processes of the machine with SIGSTOP. Its kernel still accepts connections. */
  async hang(machine: number): Promise<void> {
    await this.#lab(['hang', String(machine)]);
  }

  async resume(machine: number): Promise<void> {
    await this.#lab(['resume', String(machine)]);
  }

  /** @param way - `in`: the machine receives nothing; `out`: it can send nothing; absent: both */
  async cut(machine: number, way?: CableWay): Promise<void> {
    await this.#lab(['cut', String(machine), ...wayArgs(way)]);
  }

  async mend(machine: number): Promise<void> {
    await this.#lab(['mend', String(machine)]);
  }

  /** Replaces the faults of a machine's link, and `{}` removes them. Tests need `wirefilter`. */
  async link(machine: number, faults: BadLink): Promise<void> {
    const options = Object.entries(faults).flatMap(([name, value]) => [`--${name}`, `${value}`]);
    await this.#lab(['link', String(machine), ...options]);
  }

  /** Drops all packets between two machines, which still reach the others. Tests need `nft`. */
  async partition(machine: number, other: number): Promise<void> {
    await this.#lab(['partition', String(machine), String(other)]);
  }

  async heal(machine: number, other: number): Promise<void> {
    await this.#lab(['heal', String(machine), String(other)]);
  }

  /**
   * Drops what other machines send to some ports of a machine. Tests need `nft`.
   * @param ports - for example `8080,20000-29999`
   */
  async closePorts(machine: number, ports: string): Promise<void> {
    await this.#lab(['close', String(machine), ports]);
  }

  async openPorts(machine: number): Promise<void> {
    await this.#lab(['open', String(machine)]);
  }

  /** @param percent - of one core, for all processes of the machine together */
  async limitCpu(machine: number, percent: number | 'max'): Promise<void> {
    await this.#lab(['cpu', String(machine), String(percent)]);
  }

  /**
   * Sets the wall clock of a musterd this far ahead of the true time, within 200 ms. The first call
   * for a machine restarts its musterd, so begin with 0 if a running one has to see the step.
   */
  async shiftClock(machine: number, seconds: number): Promise<void> {
    await this.#lab(['clock', String(machine), String(seconds)]);
  }

  /** Gives a machine another address of the lab's network until its next boot, as DHCP might. */
  async changeAddress(machine: number, to: string): Promise<void> {
    const { pid, address } = await this.machine(machine);
    // Bare Debian has no ip(8).
    const ip = ['nsenter', `--net=/proc/${pid}/ns/net`, 'ip', 'address'];
    await this.net(...ip, 'del', `${address}/24`, 'dev', 'eth0');
    await this.net(...ip, 'add', `${to}/24`, 'dev', 'eth0');
  }

  /** @param way - only for `cut`, as for a machine */
  async etcd(
    what: 'kill' | 'stop' | 'start' | 'hang' | 'resume' | 'cut' | 'mend',
    member = 1,
    way?: CableWay,
  ): Promise<void> {
    await this.#lab(['etcd', what, String(member), ...wayArgs(way)]);
  }

  /** Runs etcdctl against one member of etcd. @returns its standard output, trimmed */
  async etcdctl(member: number, ...args: readonly string[]): Promise<string> {
    return (await this.#lab(['etcdctl', String(member), ...args])).trim();
  }

  /** Returns where this system has the machine's `/var/lib/muster`, in the shape "installed". */
  stateOf(machine: number): string {
    return `/var/tmp/muster-lab/${this.name}/m${machine}`;
  }

  /** Returns where this system has all files that the machine has written to its root file system. */
  changesOf(machine: number): string {
    return `/run/muster-lab/${this.name}/m${machine}/upper`;
  }

  /** Returns the path of the machine's API socket on this system. */
  async socket(machine: number): Promise<string> {
    const path = this.#sockets.get(machine) ?? (await this.#lab(['socket', `${machine}`])).trim();
    this.#sockets.set(machine, path);
    return path;
  }

  /**
   * Runs musterctl on this system against machine `via`.
   * @param options - `env` is added to the environment; `dist` has another build of musterctl.cjs
   */
  async musterctl(
    args: readonly string[],
    via = 1,
    { env = {}, dist = 'dist' }: Pick<UpOptions, 'env' | 'dist'> = {},
  ): Promise<Ran> {
    const endpoint = `unix:${await this.socket(via)}`;
    const command = [`${dist}/musterctl.cjs`, '--endpoint', endpoint, ...args];
    return run(process.execPath, command, { env });
  }

  /**
   * Starts the lab's TCP proxies. They take requests as lines of JSON (scripts/lab.d/relay.mjs),
   * answer each with one line, and end with their input.
   */
  relay(): ChildProcessWithoutNullStreams {
    return spawn('scripts/lab', ['--name', this.name, 'relay'], { cwd: repository });
  }

  async #lab(args: readonly string[]): Promise<string> {
    const ran = await run('scripts/lab', ['--name', this.name, ...args]);
    if (ran.status === 0) return ran.stdout;
    throw new Error(
      `scripts/lab --name ${this.name} ${args.join(' ')} ended with ${ran.status}:\n${ran.stdout}${ran.stderr}`,
    );
  }
}

/**
 * Calls `probe` repeatedly until it is done. An error in `probe` counts as "not yet".
 * @throws after `timeoutMs`, with the description and what `probe` saw last
 */
export async function waitFor<T>(
  description: string,
  probe: () => Promise<Probed<T>>,
  timeoutMs: number,
): Promise<T> {
  const start = performance.now();
  for (;;) {
    const began = performance.now();
    const probed = await probe().catch((error: unknown): Probed<T> => ({
      done: false,
      saw: String(error),
    }));
    if (probed.done) return probed.value;
    if (performance.now() - start > timeoutMs) {
      throw new Error(
        `waited ${timeoutMs} ms for ${description}; the last thing seen: ${probed.saw}`,
      );
    }
    // A probe that starts processes must leave the CPU to the machines for which it waits. In a
    // long wait, a longer pause makes little difference.
    const now = performance.now();
    const pauseMs = (now - began) * (now - start < 2_000 ? 2 : 6);
    await pause(Math.min(Math.max(pauseMs, probePauseMs.least), probePauseMs.most));
  }
}

/** Waits until `read` returns a text, or one that matches. */
export function untilText(
  read: () => Promise<string>,
  wanted: string | RegExp,
  timeoutMs = 120_000,
): Promise<string> {
  const probe = async () => {
    const saw = await read();
    const done = typeof wanted === 'string' ? saw === wanted : wanted.test(saw);
    return done ? { done, value: saw } : { done, saw };
  };
  return waitFor(String(wanted), probe, timeoutMs);
}

function wayArgs(way: CableWay | undefined): string[] {
  return way === undefined ? [] : [`--${way}`];
}

function run(
  command: string,
  args: readonly string[],
  { stdin = '', env = {} }: { stdin?: string; env?: Readonly<Record<string, string>> } = {},
): Promise<Ran> {
  return new Promise((resolveRan, reject) => {
    const { NODE_EXTRA_CA_CERTS: _, ...own } = process.env;
    const child = spawn(command, args, { cwd: repository, env: { ...own, ...env } });
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
    // A machine that shuts down sends SIGSTOP to all its processes, and to nsenter with them.
    // Without SIGCONT, the command and the machine's shutdown would hang.
    const waking = setInterval(() => child.kill('SIGCONT'), wakeEveryMs);
    child.on('error', (error) => {
      clearInterval(waking);
      reject(error);
    });
    child.on('close', (status) => {
      clearInterval(waking);
      resolveRan({ status, stdout, stderr });
    });
    // A command that does not read its input may have ended before the write.
    child.stdin.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE') reject(error);
    });
    child.stdin.end(stdin);
  });
}
