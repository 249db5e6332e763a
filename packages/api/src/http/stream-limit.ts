import { RequestError } from '@muster/control/common/errors';

/**
 * Limits how many streams of one kind this musterd serves at once. Each stream needs resources of
 * its own, such as a process or an etcd watch.
 */
export class StreamLimit {
  readonly #max: number;
  readonly #what: string;
  readonly #code: 'too-many-streams' | 'busy';
  #open = 0;

  /** @param what - the kind of stream for the error message, in the plural */
  constructor(max: number, what: string, code: 'too-many-streams' | 'busy' = 'too-many-streams') {
    this.#code = code;
    this.#max = max;
    this.#what = what;
  }

  /** Runs a stream until it ends. @throws {RequestError} 503 when the limit is reached */
  async run<T>(stream: () => Promise<T>): Promise<T> {
    if (this.#open >= this.#max) {
      const message = `this musterd already serves ${this.#max} ${this.#what}; try another one, or later`;
      throw new RequestError(this.#code, message);
    }
    this.#open += 1;
    try {
      return await stream();
    } finally {
      this.#open -= 1;
    }
  }
}
