// Reads the templates of `musterctl new`, for scripts/build/bundle.mjs.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

const top = path.resolve(import.meta.dirname, '../../packages/musterctl/new-project/templates');
/** The shop has this script, because its folder has to work wherever it is copied. */
const postgresScript = path.resolve(import.meta.dirname, '../../units/shop/db/postgres.sh');
const replicatedPostgres = path.resolve(import.meta.dirname, '../../units/postgres');

function readFolder(folder, prefix = '') {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(path.join(folder, name)).isFile())
    .map((name) => name.replaceAll(path.sep, '/'))
    .sort()
    .map((name) => [prefix + name, readFileSync(path.join(folder, name), 'utf8')]);
}

/** Returns the files as JSON: a list of pairs of a path, which begins with the stack, and a text. */
export function readTemplates() {
  return JSON.stringify([
    ...readFolder(top),
    ...readFolder(replicatedPostgres, 'postgres/'),
    ['parts/postgres/units/scripts/postgres.sh', readFileSync(postgresScript, 'utf8')],
  ]);
}
