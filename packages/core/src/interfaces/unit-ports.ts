/** The ports given to this machine's `Ports=auto` services. They last until the next boot. */
export interface AutoPortFiles {
  /** Returns the port of each unit, including those that an earlier musterd has set. */
  given(): Promise<ReadonlyMap<string, number>>;
  /** Sets $PORT for a service's next start, or removes it if null. It cannot start without one. */
  set(name: string, port: number | null): Promise<void>;
  /** Returns the TCP ports on which any process listens, on any address. */
  listening(): Promise<ReadonlySet<number>>;
}

/** Keeps a whole number for each name on disk, such as the port that a unit had last. */
export interface NumberMapStore {
  /** Returns the entries in the order of saving. A corrupt file counts as empty. */
  load(): Promise<ReadonlyMap<string, number>>;
  /** Replaces all entries atomically. */
  save(entries: ReadonlyMap<string, number>): Promise<void>;
}
