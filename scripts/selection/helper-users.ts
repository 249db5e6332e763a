import { basename, dirname, join } from 'node:path';
import type { Checkout } from './checkout.ts';

/** True for the tests, and for the files that exist only for them. */
export function isTestCode(file: string): boolean {
  return (
    /^packages\/.*\/src\/.*\.(?:test|contract)\.ts$/.test(file) ||
    /^packages\/.*\/src\/(?:.*\/)?(?:testing|contract|fake|memory)\//.test(file) ||
    /^packages\/dev\/[^/]+\/(?:src|fixtures)\//.test(file)
  );
}

/** Returns a function that finds the source file behind an import of one of muster's files. */
function createResolver({ files, read }: Checkout) {
  const folders = new Map<string, string>();
  for (const file of files.filter((each) => /^packages\/.*\/package\.json$/.test(each)))
    folders.set((JSON.parse(read(file)) as { name: string }).name, dirname(file));
  return (importer: string, specifier: string): string | undefined => {
    if (specifier.startsWith('.')) return join(dirname(importer), specifier);
    const [scope, name, ...rest] = specifier.split('/');
    const folder = folders.get(`${scope}/${name}`);
    return folder && join(folder, 'src', `${rest.join('/')}.ts`);
  };
}

/**
 * Returns the helpers with all test code that uses them, directly or through other helpers. A file that
 * is not TypeScript, such as a page with examples, is used where a string ends with its name.
 */
export function withUsers(helpers: readonly string[], checkout: Checkout): Set<string> {
  const resolve = createResolver(checkout);
  const candidates = checkout.files
    .filter((file) => isTestCode(file) && /\.tsx?$/.test(file))
    .map((file) => {
      const text = checkout.read(file);
      const specifiers = [...text.matchAll(/'((?:\.\.?|@muster)\/[^']+)'/g)];
      return { file, text, imports: specifiers.map(([, name = '']) => resolve(file, name)) };
    });
  const found = new Set(helpers);
  // The loop also visits the files that it adds.
  for (const used of found) {
    const isReadByName = !/\.tsx?$/.test(used);
    const endings = [`/${basename(used)}'`, `'${basename(used)}'`];
    for (const { file, text, imports } of candidates) {
      const isNamed = isReadByName && endings.some((ending) => text.includes(ending));
      if (isNamed || imports.includes(used)) found.add(file);
    }
  }
  return found;
}
