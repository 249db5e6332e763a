import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const packages = resolve(import.meta.dirname, '../../packages');

export interface Package {
  readonly name: string;
  readonly directory: string;
  /** False for the packages in `packages/dev`, which test and measure muster. */
  readonly isShipped: boolean;
}

function packagesIn(parent: string, isShipped: boolean): Package[] {
  return readdirSync(parent)
    .map((name) => ({ name, directory: join(parent, name), isShipped }))
    .filter(({ directory }) => existsSync(join(directory, 'package.json')));
}

export const allPackages: readonly Package[] = [
  ...packagesIn(packages, true),
  ...packagesIn(join(packages, 'musterctl'), true),
  ...packagesIn(join(packages, 'dev'), false),
];

export interface Source {
  readonly packageName: string;
  readonly isShipped: boolean;
  /** PACKAGE/PATH, without `src`. */
  readonly name: string;
  readonly text: string;
}

export const sources: readonly Source[] = allPackages.flatMap(
  ({ name: packageName, directory, isShipped }) => {
    const src = join(directory, 'src');
    return readdirSync(src, { recursive: true, encoding: 'utf8' })
      .filter((path) => /\.tsx?$/.test(path))
      .map((path) => ({
        packageName,
        isShipped,
        name: join(packageName, path),
        text: readFileSync(join(src, path), 'utf8'),
      }));
  },
);

export const productSources = sources.filter(
  ({ isShipped, name }) => isShipped && !/\.test\.ts$|\/(?:testing|contract)\//.test(name),
);

/** Returns the names of the files whose text matches. */
export function filesWith(pattern: RegExp, among: readonly Source[]): string[] {
  return among.filter(({ text }) => pattern.test(text)).map(({ name }) => name);
}
