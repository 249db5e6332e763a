/** A process's use of data, read from its unit file without muster's code. */
interface Use {
  readonly program: string;
  readonly path: string;
  readonly mayLoseData: boolean;
  readonly consents: number;
}

interface Data {
  readonly machine: string;
  readonly path: string;
  /** `Service.consents` of the file with which they were first written. */
  readonly consents: number;
  /** The names that the program's unit has had since then. */
  readonly units: Set<string>;
}

/** The disks of all machines. It checks H2 from their processes, and reads nothing from etcd. */
export class WrittenData {
  readonly #report: (unit: string, seen: string) => void;
  readonly #count: (what: string) => void;
  /** Maps `MACHINE:PATH` to the content of that directory. */
  readonly #directories = new Map<string, Data>();
  /** The data that each program has to find when it starts. */
  readonly #needed = new Map<string, Data>();
  /** The machines on which each program may start without its data, once. */
  readonly #emptyStarts = new Map<string, readonly string[]>();

  /** Each program's latest file, which a machine may not have yet. */
  readonly #latest = new Map<string, { readonly unit: string; readonly consents: number }>();

  constructor(report: (unit: string, seen: string) => void, count: (what: string) => void) {
    this.#report = report;
    this.#count = count;
  }

  machineOf(program: string): string | undefined {
    return this.#needed.get(program)?.machine;
  }

  requested(program: string, unit: string, consents: number): void {
    this.#latest.set(program, { unit, consents });
    this.#needed.get(program)?.units.add(unit);
  }

  allowEmptyStart(program: string, machines: readonly string[]): void {
    this.#emptyStarts.set(program, machines);
  }

  setAside(machine: string, path: string): void {
    this.#directories.delete(`${machine}:${path}`);
  }

  started(machine: string, unit: string, text: string): void {
    const use = useOf(unit, text);
    const needed = use && this.#needed.get(use.program);
    if (use && needed) this.#judge(machine, unit, use, needed);
    this.write(machine, unit, text);
  }

  /** A process that runs on beside its successor does not change which data are needed. */
  write(machine: string, unit: string, text: string): void {
    const use = useOf(unit, text);
    if (use === null || use.mayLoseData) return;
    const { program, path, consents } = use;
    if (consents <= (this.#needed.get(program)?.consents ?? -1)) return;
    const units = new Set([unit, this.#latest.get(program)?.unit ?? unit]);
    const data = { machine, path, consents, units };
    this.#directories.set(`${machine}:${path}`, data);
    this.#needed.set(program, data);
  }

  #judge(machine: string, unit: string, use: Use, needed: Data): void {
    const place = `${machine}:${use.path}`;
    if (this.#directories.get(place) === needed) return this.#count('starts with the data');
    if (use.mayLoseData || (this.#latest.get(use.program)?.consents ?? 0) > needed.consents)
      return this.#count('starts without the data, after Sticky=no');
    if (use.consents < needed.consents || !needed.units.has(unit))
      return this.#count('starts of a file that was replaced before the data were written');
    if (this.#emptyStarts.get(use.program)?.includes(machine) !== true)
      return this.#report(
        unit,
        `${unit} starts in ${place}, and its data are in ${needed.machine}:${needed.path}`,
      );
    this.#count('starts without the data, after they were given up');
    this.#emptyStarts.delete(use.program);
    this.#needed.delete(use.program);
  }
}

function useOf(unit: string, text: string): Use | null {
  const value = (pattern: RegExp): string | undefined => pattern.exec(text)?.[1];
  const state = value(/^StateDirectory=(.+)/m);
  const path = state === undefined ? value(/^BindPaths=([^:]+)/m) : `/var/lib/${state}`;
  if (path === undefined) return null;
  return {
    program: value(/^ExecStart=\/bin\/(\w+)/m) ?? '',
    path: path.replace('%p', unit.replace('.service', '')),
    mayLoseData: /^Sticky=no$/m.test(text),
    consents: Number(value(/^Description=consents (\d+)/m)),
  };
}
