import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '@muster/lab/packages';

/** Hands out the README's examples, and remembers which commands nobody has taken. */
export class Readme {
  readonly #text = readFileSync(join(repository, 'README.md'), 'utf8');
  readonly #commands = this.#blocks('\\w*')
    .flatMap((block) => block.replaceAll(/ *\\\n */g, ' ').split('\n'))
    .filter((line) => /\bmusterctl\b/.test(line) && !line.startsWith('#'));

  get remainingCommands(): readonly string[] {
    return this.#commands;
  }

  /** Removes and returns the first remaining command that begins with `musterctl START`. */
  take(start: string): string {
    const index = this.#commands.findIndex((line) => line.startsWith(`musterctl ${start}`));
    if (index === -1) throw new Error(`README.md has no command "musterctl ${start}"`);
    return this.#commands.splice(index, 1).join('');
  }

  /** Returns the sample whose first line is a comment with this path. */
  unitFile(path: string): string {
    const found = this.#blocks('ini').find((block) => block.startsWith(`# ${path}\n`));
    if (found === undefined) throw new Error(`README.md has no sample of ${path}`);
    return found;
  }

  #blocks(language: string): string[] {
    const fenced = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms');
    return [...this.#text.matchAll(fenced)].map(([, code = '']) => code);
  }
}
