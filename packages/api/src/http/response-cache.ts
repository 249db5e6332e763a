/**
 * Caches response bodies that depend only on the cluster snapshot. Clients poll long lists, and
 * rendering 20,000 rows takes a tenth of a second.
 */
export class ResponseCache<Snapshot extends object> {
  readonly #bodies = new WeakMap<Snapshot, Map<unknown, Buffer>>();

  /**
   * @param snapshot - must be a new object after each change, as those of `ClusterView` are
   * @param render - returns the body to serialise. The function is the cache key, so the same list
   *   needs the same function object each time.
   */
  of(snapshot: Snapshot, render: (of: Snapshot) => unknown): Buffer {
    const bodies = this.#bodies.get(snapshot) ?? new Map<unknown, Buffer>();
    this.#bodies.set(snapshot, bodies);
    const body = bodies.get(render) ?? toJsonBuffer(render(snapshot));
    bodies.set(render, body);
    return body;
  }
}

export function toJsonBuffer(body: unknown): Buffer {
  return Buffer.from(`${JSON.stringify(body)}\n`);
}
