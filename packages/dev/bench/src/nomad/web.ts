import { servers, until } from './machines.ts';
import type { Scene } from './part.ts';
import type { Product, WebService } from './product.ts';
import { badVersion, poller } from './programs.ts';
import type { Poll } from './programs.ts';

export const countOf = (poll: Poll | undefined, status: number): number =>
  poll?.answers.filter((answer) => answer.status === status).length ?? 0;

/** The web service on a product, and a program that asks all its copies directly. */
export class Web {
  /** The last good version. */
  version = 0;
  readonly #product: Product;
  readonly #shape: Omit<WebService, 'version'>;
  readonly #lines: readonly string[];

  constructor({ product, outside }: Scene, shape: Omit<WebService, 'version'>) {
    const { machines } = product;
    const places = servers.map((each) => `${machines.at(each).address}=${machines.root(each)}`);
    this.#product = product;
    this.#shape = shape;
    this.#lines = outside.start([process.execPath, '-e', poller, ...places]).lines;
  }

  async open(): Promise<void> {
    await this.deploy();
    await this.#product.untilDeployed();
  }

  /** Deploys the next version. Its time ends when all instances answer with it, and no other runs. */
  deploy(): Promise<{ began: number; ms: number }> {
    return this.#change(`${++this.version}`, () => this.#isWhole());
  }

  /** Deploys the bad version. Its time ends when it has answered, and all is as before again. */
  async deployBad(): Promise<{ began: number; ms: number }> {
    const { began } = await this.#change(badVersion, () => countOf(this.#last(), 500) > 0);
    return { began, ms: (await until('the rollback', () => this.#isWhole())) - began };
  }

  /** Returns the polls from a time until all instances answer. */
  async pollsSince(since: number): Promise<Poll[]> {
    const now = Date.now();
    await until('all instances to answer', () => (this.#last()?.at ?? 0) > now && this.#isWhole());
    return this.#lines.map((line): Poll => JSON.parse(line)).filter(({ at }) => at >= since);
  }

  async missedSince(since: number): Promise<number> {
    return (await this.pollsSince(since)).filter((poll) => countOf(poll, 200) === 0).length;
  }

  #change(version: string, isDone: () => boolean): Promise<{ began: number; ms: number }> {
    const command = this.#product.webCommand({ ...this.#shape, version });
    return this.#product.machines.timed(command, isDone);
  }

  #last(): Poll | undefined {
    return this.#lines.slice(-1).map((line): Poll => JSON.parse(line))[0];
  }

  #isWhole(): boolean {
    const answers = this.#last()?.answers ?? [];
    return (
      answers.length === this.#shape.count &&
      answers.every(({ version, status }) => status === 200 && version === `${this.version}`)
    );
  }
}
