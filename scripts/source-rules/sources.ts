import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const packages = resolve(__dirname, '../../packages');

/** These packages test and measure muster. They are not shipped. */
const tools = ['e2e', 'lab', 'sim', 'chaos', 'bench', 'demo'];

export interface Source {
  readonly packageName: string;
  /** PACKAGE/PATH, without `src`. */
  readonly name: string;
  readonly text: string;
}

export const sources: readonly Source[] = readdirSync(packages, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .flatMap(({ name: packageName }) => {
    const src = join(packages, packageName, 'src');
    return readdirSync(src, { recursive: true, encoding: 'utf8' })
      .filter((path) => /\.tsx?$/.test(path))
      .map((path) => ({
        packageName,
        name: join(packageName, path),
        text: readFileSync(join(src, path), 'utf8'),
      }));
  });

export const productSources = sources.filter(
  ({ packageName, name }) =>
    !tools.includes(packageName) && !/\.test\.ts$|\/(?:testing|contract)\//.test(name),
);

/** Returns the names of the files whose text matches. */
export function filesWith(pattern: RegExp, among: readonly Source[]): string[] {
  return among.filter(({ text }) => pattern.test(text)).map(({ name }) => name);
}
