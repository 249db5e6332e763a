import type { JobEnd } from '@muster/core/interfaces/systemd';

/** A request to start, stop or restart a unit. */
export interface JobRequest {
  readonly unit: string;
  readonly type: JobEnd['type'];
  /** Called once, when the job has ended or has disappeared. */
  readonly onGone: () => void;
}

/**
 * Tracks which of systemd's jobs this process has requested. The signal that a job has ended may
 * arrive before the response that names the job, so signals are buffered while one is pending.
 */
export class JobTable {
  /** Requests by job. systemd may merge several requests into one job. */
  readonly #requests = new Map<string, JobRequest[]>();
  readonly #early = new Map<string, string>();
  #outstanding = 0;
  #batchSize = 0;

  /** The size of the last batch of requests. A batch lasts until all of them have a response. */
  get batchSize(): number {
    return this.#batchSize;
  }

  /** Call this before a job is requested, and then either `accepted` or `refused`. */
  requesting(): void {
    this.#batchSize = this.#outstanding === 0 ? 1 : this.#batchSize + 1;
    this.#outstanding += 1;
  }

  /** Registers an accepted job. Returns its result if it has already ended, otherwise null. */
  accepted(path: string, request: JobRequest): JobEnd | null {
    const result = this.#early.get(path);
    this.#onAnswer();
    if (result !== undefined) {
      request.onGone();
      return { unit: request.unit, type: request.type, result };
    }
    this.#requests.set(path, [...(this.#requests.get(path) ?? []), request]);
    return null;
  }

  refused(): void {
    this.#onAnswer();
  }

  /** Handles the signal JobRemoved. Returns no results if this process did not request the job. */
  removed(path: string, unit: string, result: string): readonly JobEnd[] {
    if (this.#outstanding > 0) this.#early.set(path, result);
    const requests = this.#requests.get(path) ?? [];
    this.lost([path]);
    // A restarted manager reuses job numbers. If the unit differs, this is not the requested job.
    const own = requests.filter((request) => request.unit === unit);
    return own.map(({ type }) => ({ unit, type, result }));
  }

  /** Returns the paths of the tracked jobs, to compare with a list that is requested afterwards. */
  paths(): readonly string[] {
    return [...this.#requests.keys()];
  }

  /** Removes jobs that have disappeared without a signal about their end. */
  lost(paths: readonly string[]): void {
    for (const path of paths) {
      const requests = this.#requests.get(path) ?? [];
      this.#requests.delete(path);
      for (const request of requests) request.onGone();
    }
  }

  #onAnswer(): void {
    this.#outstanding -= 1;
    if (this.#outstanding === 0) this.#early.clear();
  }
}
