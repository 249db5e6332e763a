import { styleText } from 'node:util';
import { rackOf } from '@muster/lab/fixtures/five-machines';
import type { Row } from '@muster/lab/fixtures/update-lab';
import type { UnitStateBody } from '@muster/protocol';

const colours = {
  updated: 'green',
  unknown: 'gray',
  waiting: 'gray',
  draining: 'yellow',
  rebooting: 'red',
  checking: 'cyan',
} as const;

/** Shows the machines with their services: in place on a terminal, and else as a log of changes. */
export class DemoBoard {
  readonly #out: NodeJS.WriteStream;
  readonly #began = performance.now();
  #shown: readonly string[] = [];

  constructor(out: NodeJS.WriteStream) {
    this.#out = out;
  }

  get seconds(): number {
    return Math.round((performance.now() - this.#began) / 1000);
  }

  show(rows: readonly Row[], states: readonly UnitStateBody[]): void {
    const lines = rows.map((row, i) => this.#line(row, rackOf(i + 1), states));
    if (this.#out.isTTY) return this.#redraw(rows, lines);
    for (const line of lines.filter((each) => !this.#shown.includes(each))) {
      this.#out.write(`${String(this.seconds).padStart(3)} s  ${line}\n`);
    }
    this.#shown = lines;
  }

  #redraw(rows: readonly Row[], lines: readonly string[]): void {
    const done = rows.filter(({ state }) => state === 'updated').length;
    const named = (text: string): string =>
      rows.reduce(
        (all, { machine, hostname }) => all.replaceAll(machine, hostname ?? machine),
        text,
      );
    const board = [
      styleText('bold', 'MACHINE  RACK  OS   STATE      SERVICES'),
      ...rows.flatMap(({ why }, i) => [
        lines[i] ?? '',
        styleText('dim', `${' '.repeat(20)}${named(why ?? '')}`),
      ]),
      `${'██████'.repeat(done)}${'░░░░░░'.repeat(rows.length - done)}  ${done} of ${rows.length} updated, ${this.seconds} s`,
    ];
    this.#out.moveCursor(0, -this.#shown.length);
    // Wrapping is off meanwhile, so that each line takes one row of a narrow terminal too.
    this.#out.write(`\u001B[?7l${board.map((line) => `${line}\u001B[K\n`).join('')}\u001B[?7h`);
    this.#shown = board;
  }

  #line(
    { machine, hostname, version, state }: Row,
    rack: string,
    states: readonly UnitStateBody[],
  ): string {
    const active = states.filter(
      (each) => each.machine === machine && each.activeState === 'active',
    );
    const units = active.map(({ unit }) => unit.replace('.service', '')).join(' ');
    const word = this.#out.isTTY ? styleText(colours[state], state.padEnd(9)) : state.padEnd(9);
    return `${hostname}   ${rack}    ${version ?? ' - '}  ${word}  ${units}`.trimEnd();
  }
}
