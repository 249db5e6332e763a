import { say, step } from '../progress.ts';
import { servers, until } from './machines.ts';
import type { Figure, Part, Scene, Sizes } from './part.ts';
import type { Release } from './product.ts';
import { proxyClient } from './programs.ts';
import type { Answer } from './programs.ts';

type Shape = Pick<Release, 'count' | 'strategy'>;
type Row = 'served' | 'ended' | 'failed';

const shapes = [2, 10].flatMap((count): Shape[] => [
  { count, strategy: 'blue-green' },
  { count, strategy: 'rolling' },
]);
/** A deploy is over once the old version has not answered for this long. */
const quietMs = 2000;

function figuresOf({ count, strategy }: Shape, isTuned: boolean): Record<Row, Figure> {
  const title = `${strategy} deploy of ${count}, ${isTuned ? 'Nomad tuned' : 'defaults'}`;
  const isSlow = !isTuned || (count > 2 && strategy === 'rolling');
  const samples = { muster: 3, Nomad: isSlow ? 1 : 3 };
  return {
    served: { what: `${title}: until the new version serves all, s`, samples },
    ended: { what: `${title}: until the command ends, s`, samples },
    failed: { what: `${title}: failed requests`, samples },
  };
}

/** Its one sample has all cases, because they share the proxies and the instances. */
export function deployPart({ samples, mostRolled }: Sizes): Part {
  const chosen = shapes.filter(
    ({ count, strategy }) => strategy !== 'rolling' || count <= mostRolled,
  );
  const cases = chosen.map((shape) => ({
    shape,
    usual: figuresOf(shape, false),
    tuned: figuresOf(shape, true),
  }));
  const prepare: Part['prepare'] = async (scene) => {
    const { name } = scene.product;
    const application = new Application(scene);
    const measure = async (shape: Shape, isTuned: boolean, rows: Record<Row, Figure>[]) => {
      for (let i = 0; i < Math.min(samples, rows[0]?.served.samples?.[name] ?? 0); i++) {
        step(`${name}, ${shape.strategy} deploy of ${shape.count}${isTuned ? ', tuned' : ''}`);
        const values = await application.change(shape, isTuned);
        for (const row of ['served', 'ended', 'failed'] as const)
          for (const figures of rows) scene.record(figures[row], values[row]);
      }
    };
    return async () => {
      for (const { shape, usual, tuned } of cases) {
        await application.reshape(shape);
        // muster always has its defaults, so its samples stand in both rows.
        await measure(shape, false, name === 'muster' ? [usual, tuned] : [usual]);
        if (name === 'Nomad') await measure(shape, true, [tuned]);
      }
    };
  };
  const all = cases.flatMap(({ usual, tuned }) => [usual, tuned].flatMap(Object.values<Figure>));
  return { figures: Object.fromEntries(all.map((each) => [each.what, each])), prepare, samples: 1 };
}

/** A tiny program behind the proxies of a product, and a client that asks each of them. */
class Application {
  readonly #scene: Scene;
  #version = 1;
  #lines: readonly string[] | null = null;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** Sets the count and the strategy, so that the next deploy changes only the program. */
  async reshape(shape: Shape): Promise<void> {
    const { product, outside } = this.#scene;
    const { machines } = product;
    await machines.run(await product.releaseCommand(this.#release(shape, true)));
    await product.untilDeployed();
    if (this.#lines === null) {
      const ca = await product.startProxy();
      const hosts = servers.map((each) => machines.at(each).address);
      this.#lines = outside.start([process.execPath, '-e', proxyClient, '--', ca, ...hosts]).lines;
    }
    await this.#untilQuiet(shape);
  }

  async change(shape: Shape, isTuned: boolean): Promise<Record<Row, number>> {
    const { product } = this.#scene;
    const version = ++this.#version;
    const command = await product.releaseCommand(this.#release(shape, isTuned));
    const { began, ended } = await product.machines.run(command);
    await this.#untilQuiet(shape);
    const answers = this.#answersSince(began);
    const errors = answers.flatMap(({ error }) => error ?? []);
    say([`${errors.length} of ${answers.length} have failed`, ...errors.slice(0, 3)].join('; '));
    const lastOld = answers.findLastIndex((each) => each.version === version - 1);
    const next = answers.slice(lastOld + 1).find((each) => each.version === version);
    if (next === undefined) throw new Error(`version ${version} has not answered`);
    return {
      served: (next.at - began) / 1000,
      ended: (ended - began) / 1000,
      failed: errors.length,
    };
  }

  #release(shape: Shape, isTuned: boolean): Release {
    return { ...shape, isTuned, version: this.#version };
  }

  async #untilQuiet({ count }: Shape): Promise<void> {
    await until(`only version ${this.#version} to answer, from ${count} instances`, () => {
      const last = this.#answersSince(Date.now() - quietMs);
      return (
        last.every(({ version }) => version === this.#version) &&
        new Set(last.map(({ instance }) => instance)).size >= count
      );
    });
  }

  #answersSince(since: number): Answer[] {
    const lines = this.#lines ?? [];
    const parse = (line: string): Answer => JSON.parse(line);
    return lines.slice(lines.findLastIndex((line) => parse(line).at < since) + 1).map(parse);
  }
}
