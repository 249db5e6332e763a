import type { NumberMapStore, AutoPortFiles } from '@muster/core/interfaces/unit-ports';

/** The ports of a fake systemd. An active unit listens on the port that it has. */
export class FakePorts implements AutoPortFiles {
  /** unit → its $PORT */
  readonly byUnit = new Map<string, number>();
  /** Ports on which processes of the host listen. */
  readonly foreign = new Set<number>();
  readonly #isActive: (name: string) => boolean;

  constructor(isActive: (name: string) => boolean) {
    this.#isActive = isActive;
  }

  async given(): Promise<ReadonlyMap<string, number>> {
    return new Map(this.byUnit);
  }

  async set(name: string, port: number | null): Promise<void> {
    if (port === null) this.byUnit.delete(name);
    else this.byUnit.set(name, port);
  }

  async listening(): Promise<ReadonlySet<number>> {
    const own = [...this.byUnit].flatMap(([name, port]) => (this.#isActive(name) ? port : []));
    return new Set([...this.foreign, ...own]);
  }
}

export class MemoryPortStore implements NumberMapStore {
  #ports: ReadonlyMap<string, number> = new Map();

  async load(): Promise<ReadonlyMap<string, number>> {
    return this.#ports;
  }

  async save(ports: ReadonlyMap<string, number>): Promise<void> {
    this.#ports = new Map(ports);
  }
}
