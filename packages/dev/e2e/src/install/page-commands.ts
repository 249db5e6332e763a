import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { quote } from '@muster/lab/cluster';
import { untilText } from '@muster/lab/lab';
import type { Lab, MachineIdentity } from '@muster/lab/lab';

/** The machines of the lab that play those of a page, by the page's names. */
export type Cast = Readonly<Record<string, MachineIdentity>>;

interface Command {
  readonly heading: string;
  readonly host: string;
  readonly text: string;
  /** Some lines of its output, in order. `…` stands for any text. */
  readonly lines: readonly string[];
}

const addresses: Readonly<Record<string, string>> = {
  m1: '10.0.0.1',
  m3: '10.0.0.3',
  new: '10.0.0.9',
};

/** These commands only read, so they are repeated until the cluster shows what the page does. */
const reading = /^musterctl (servers( -o wide)?$|list-units|journal|routes)/;
const answered = / \[y\/N\] y$/;

/** Runs the commands in the `shellsession` blocks of the manual, each on a terminal. */
export class PageCommands {
  /** Words of the pages, and what the lab has in their place. */
  readonly words = new Map<string, string>();
  readonly #lab: Lab;
  readonly #left: Set<Command>;

  /** @param pages - paths below `docs` */
  constructor(lab: Lab, pages: readonly string[]) {
    const docs = resolve(import.meta.dirname, '../../../../../docs');
    this.#lab = lab;
    this.#left = new Set(
      pages.flatMap((page) => commandsIn(readFileSync(resolve(docs, page), 'utf8'))),
    );
  }

  /** The commands that have not run yet. */
  get left(): string[] {
    return [...this.#left].map(({ text }) => text);
  }

  /** Runs the commands below a heading. @throws if one fails, or prints something else */
  async follow(heading: string, cast: Cast): Promise<void> {
    const commands = [...this.#left].filter((command) => command.heading === heading);
    if (commands.length === 0) throw new Error(`no command is left below "${heading}"`);
    for (const command of commands) {
      const wanted = patternOf(command.lines.map((line) => this.#translate(line, cast)));
      const run = (): Promise<string> => this.#run(command, cast);
      const output = await (reading.test(command.text) ? untilText(run, wanted) : run());
      if (!wanted.test(output)) throw new Error(`${command.text} lacks ${wanted}:\n${output}`);
      const token = /muster1_\w+/.exec(output)?.[0];
      if (token !== undefined) this.words.set('muster1_…', token);
      this.#left.delete(command);
    }
  }

  async #run({ host, text, lines }: Command, cast: Cast): Promise<string> {
    const machine = cast[host]?.machine;
    if (machine === undefined) throw new Error(`no machine plays ${host}`);
    const command = `stty cols 200; ${this.#translate(text, cast)}`;
    const input = lines.some((line) => answered.test(line)) ? 'y\n' : '';
    const ran = await this.#lab.try(
      machine,
      `cd /root; script -qec ${quote(command)} /dev/null`,
      input,
    );
    const output = stripVTControlCharacters(ran.stdout + ran.stderr);
    if (ran.status !== 0) throw new Error(`${text} ended with ${ran.status}:\n${output}`);
    return output;
  }

  #translate(text: string, cast: Cast): string {
    const words = new Map(this.words);
    for (const [name, machine] of Object.entries(cast))
      words.set(addresses[name] ?? name, machine.address).set(name, machine.name);
    return text.replace(/\d+(\.\d+){3}|\w+…?/g, (word) => words.get(word) ?? word);
  }
}

function commandsIn(page: string): Command[] {
  return page.split(/^#+ /m).flatMap((section) => {
    const [heading = ''] = section.split('\n');
    const blocks = [...section.matchAll(/^```shellsession\n(.*?)^```$/gms)];
    return blocks
      .flatMap(([, block = '']) => block.split(/^(?=\w+# )/m))
      .map((part) => {
        const [first = '', ...lines] = part.trimEnd().split('\n');
        const [host = '', text = ''] = first.split('# ');
        return { heading, host, text, lines };
      });
  });
}

/** Returns a pattern for an output that has these lines in this order. `…` stands for any text. */
export function patternOf(lines: readonly string[]): RegExp {
  const patterns = lines.map((line) =>
    line
      .replace(answered, ' [y/N]')
      .replace(/[.*+?^${}()|[\]\\]/g, '\\$&')
      .replace(/ *… */g, '.*')
      .replace(/ +/g, ' +'),
  );
  return new RegExp(patterns.join('[^]*'));
}
