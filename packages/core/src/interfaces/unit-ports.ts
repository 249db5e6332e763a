/** The ports given to this machine's `Ports=auto` services. They last until the next boot. */
export interface AutoPortFiles {
  /** Returns the port of each unit, including those that an earlier musterd has set. */
  given(): Promise<ReadonlyMap<string, number>>;
  /** Sets $PORT for a service's next start, or removes it if null. It cannot start without one. */
  set(name: string, port: number | null): Promise<void>;
  /** Returns the TCP ports on which any process listens, on any address. */
  listening(): Promise<ReadonlySet<number>>;
}

/** Keeps on disk which port each unit had last, because proxies may still use it after a boot. */
export interface LastAutoPortStore {
  /** Returns each unit's port, in the order of saving. A corrupt file counts as empty. */
  load(): Promise<ReadonlyMap<string, number>>;
  /** Replaces all entries atomically. */
  save(ports: ReadonlyMap<string, number>): Promise<void>;
}
