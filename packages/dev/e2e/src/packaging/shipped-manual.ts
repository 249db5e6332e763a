import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

/** Returns the relative links in the pages below a directory whose files are missing. */
export function deadLinksBelow(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((page) => page.endsWith('.md'))
    .flatMap((page) => {
      const file = path.join(directory, page);
      const text = readFileSync(file, 'utf8').replace(/^ *```[^]*?^ *```$/gm, '');
      return [...text.matchAll(/\]\((?![a-z]+:)([^)#\s]+)/g)]
        .filter(([, target = '']) => !existsSync(path.join(path.dirname(file), target)))
        .map(([, target]) => `${page}: ${target}`);
    });
}
