import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { monotonicMs } from './evidence.ts';
import type { Process } from './evidence.ts';
import { namePrefix } from './units.ts';

const everyMs = 100;
/** The unit of the times in /proc/PID/stat. */
const ticksPerSecond = 100;

/** Where the cgroups of a machine's systemd may be: cgroups v1, hybrid, or v2. */
const hierarchies = ['systemd', 'unified', ''].map((name) => join('/sys/fs/cgroup', name));

type MutableProcess = { -readonly [Key in keyof Process]: Process[Key] };

/**
 * Watches the main processes of the run's units on all machines. It reads /proc and the cgroups of
 * this system and needs no answer from a machine, so that it works during every fault.
 */
export class Observer {
  readonly #lab: string;
  readonly #machines: number;
  readonly #isWatched: (unit: string) => boolean;
  /** `PID START` → the process. */
  readonly #processes = new Map<string, MutableProcess>();
  /** Keys of the processes that still run. */
  readonly #alive = new Set<string>();
  #timer: NodeJS.Timeout | undefined;

  /** @param machines - number of machines in the lab */
  constructor(
    lab: string,
    machines: number,
    isWatched = (unit: string) => unit.startsWith(namePrefix),
  ) {
    this.#isWatched = isWatched;
    this.#lab = lab;
    this.#machines = machines;
  }

  start(): void {
    this.#timer = setInterval(() => this.#check(), everyMs);
  }

  /** Checks the processes once more, and stops. */
  stop(): void {
    clearInterval(this.#timer);
    this.#check();
  }

  /** Returns all processes that ever ran, in the order in which they were first seen. */
  processes(): readonly Process[] {
    return [...this.#processes.values()].map((process) => ({ ...process }));
  }

  /** Returns the processes that run now. */
  alive(): readonly Process[] {
    this.#check();
    return this.processes().filter(({ goneAt }) => goneAt === null);
  }

  /** @throws if no unit has a process although some have to run: a run could then not be judged */
  assertUnitsVisible(): void {
    if (this.alive().length > 0) return;
    throw new Error(`no process of a unit is found in the cgroups of lab ${this.#lab}`);
  }

  #check(): void {
    const found = new Set<string>();
    for (let machine = 1; machine <= this.#machines; machine += 1) {
      for (const { unit, directory } of this.#unitsOf(machine)) {
        for (const pid of pidsIn(directory)) this.#record({ unit, machine, pid, found });
      }
    }
    const now = monotonicMs();
    for (const id of this.#alive) {
      const process = this.#processes.get(id);
      if (process === undefined || found.has(id)) continue;
      process.goneAt = now;
      this.#alive.delete(id);
    }
  }

  #record({
    unit,
    machine,
    pid,
    found,
  }: {
    unit: string;
    machine: number;
    pid: number;
    found: Set<string>;
  }): void {
    const stat = readStat(pid);
    // Main processes are children of the machine's PID 1.
    if (stat === null || stat.innerParent !== 1) return;
    const id = `${pid} ${stat.startedAt}`;
    found.add(id);
    const seenAt = monotonicMs();
    const known = this.#processes.get(id);
    if (known !== undefined) {
      known.seenAt = seenAt;
      return;
    }
    const { startedAt, innerPid } = stat;
    this.#alive.add(id);
    this.#processes.set(id, { unit, machine, pid, innerPid, startedAt, seenAt, goneAt: null });
  }

  /** Returns the run's units that have a cgroup on a machine. */
  #unitsOf(machine: number): { unit: string; directory: string }[] {
    for (const hierarchy of hierarchies) {
      const top = join(hierarchy, `muster-lab-${this.#lab}/m${machine}`);
      const units = [join(top, 'payload'), top]
        .flatMap(unitsBelow)
        .filter(({ unit }) => this.#isWatched(unit));
      if (units.length > 0) return units;
    }
    return [];
  }
}

function unitsBelow(directory: string): { unit: string; directory: string }[] {
  return namesIn(directory).flatMap((name) => {
    const path = join(directory, name);
    // systemd puts the instances of a template into a slice of their own.
    if (name.endsWith('.slice')) return unitsBelow(path);
    return name.endsWith('.service') ? [{ unit: name, directory: path }] : [];
  });
}

function namesIn(directory: string): readonly string[] {
  return ifThere(() => readdirSync(directory)) ?? [];
}

function pidsIn(directory: string): readonly number[] {
  const text = ifThere(() => readFileSync(join(directory, 'cgroup.procs'), 'utf8')) ?? '';
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map(Number);
}

interface Stat {
  readonly startedAt: number;
  /** The pid inside the machine. */
  readonly innerPid: number;
  readonly innerParent: number;
}

/** Returns null if the process has ended, is a zombie, or belongs to no machine. */
function readStat(pid: number): Stat | null {
  const stat = ifThere(() => readFileSync(`/proc/${pid}/stat`, 'utf8'));
  const status = ifThere(() => readFileSync(`/proc/${pid}/status`, 'utf8'));
  if (stat === null || status === null) return null;
  // After the command's name in brackets follow the state, the parent and so on. Here, the start
  // time has the index 19.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  if (fields[0] === 'Z' || fields[0] === 'X') return null;
  const innerPid = innerNumber(status);
  if (innerPid === null) return null;
  const parent = ifThere(() => readFileSync(`/proc/${fields[1]}/status`, 'utf8')) ?? '';
  const startedAt = (Number(fields[19]) * 1000) / ticksPerSecond;
  return { startedAt, innerPid, innerParent: innerNumber(parent) ?? 0 };
}

/** Returns the pid inside the machine; null: the process is in no pid namespace of a machine. */
function innerNumber(status: string): number | null {
  const numbers = /^NSpid:\s+(.*)$/m.exec(status)?.[1]?.split(/\s+/) ?? [];
  return numbers.length < 2 ? null : Number(numbers.at(-1));
}

/** Returns null if the file does not exist, or not any more. */
function ifThere<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    const code = typeof error === 'object' && error !== null ? Reflect.get(error, 'code') : null;
    if (['ENOENT', 'ESRCH', 'ENODEV', 'ENOTDIR'].includes(code)) return null;
    throw error;
  }
}
