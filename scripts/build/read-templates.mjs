// Reads the templates of `musterctl new`, for scripts/build/bundle.mjs.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

const top = path.resolve(import.meta.dirname, '../../packages/cli/templates');
/** The shop has this script, because its folder has to work wherever it is copied. */
const postgresScript = path.resolve(import.meta.dirname, '../../units/shop/db/postgres.sh');

/** Returns the files as JSON: a list of pairs of a path, which begins with the stack, and a text. */
export function readTemplates() {
  const files = readdirSync(top, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(path.join(top, name)).isFile())
    .map((name) => name.replaceAll(path.sep, '/'))
    .sort();
  return JSON.stringify([
    ...files.map((name) => [name, readFileSync(path.join(top, name), 'utf8')]),
    ['parts/postgres/units/scripts/postgres.sh', readFileSync(postgresScript, 'utf8')],
  ]);
}
