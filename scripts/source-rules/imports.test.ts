import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { allowedImports, restrictedFolders } from './allowed-imports.ts';
import { allPackages, sources } from './sources.ts';
import type { Source } from './sources.ts';

const namesIn = (list = ''): string[] => list.match(/\S+/g) ?? [];

/** Returns the table's packages and libraries, under the names that an import uses. */
function allowedModulesOf(packageName: string): string[] {
  const { packages, libraries } = allowedImports[packageName] ?? {};
  return [...namesIn(packages).map((name) => `@muster/${name}`), ...namesIn(libraries)];
}

function matches(module: string, pattern: string): boolean {
  return pattern.endsWith('*') ? module.startsWith(pattern.slice(0, -1)) : module === pattern;
}

/** Prettier puts `from` on the first line of a statement, or on the line of its closing brace. */
function importsIn(text: string): string[] {
  const found = text.matchAll(
    /(?:^(?:import|export|\})[^=\n]* from |^import |\bimport\(\s*)'([^']+)'/gm,
  );
  return [...found].map(([, module = '']) => module);
}

const isWithin = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);

/** @param path - a module of muster, without `@muster/` */
function isAllowedBy(allowed: string, path: string): boolean {
  const testing = /^.*?\/testing(?=\/)/.exec(path) ?? [];
  const restricted = [...namesIn(restrictedFolders), ...testing].filter((each) =>
    isWithin(path, each),
  );
  return isWithin(path, allowed) && restricted.every((folder) => isWithin(allowed, folder));
}

type Importer = Pick<Source, 'packageName' | 'name' | 'text'>;

function mayImport({ packageName, name }: Importer, module: string): boolean {
  // A relative path into another package would get around the table.
  if (module.startsWith('.')) return join(dirname(name), module).startsWith(`${packageName}/`);

  if (module.startsWith('node:')) {
    const forbidden = namesIn(allowedImports[packageName]?.forbiddenBuiltins);
    return !forbidden.some((pattern) => matches(module, `node:${pattern}`));
  }

  const { packages, libraries } = allowedImports[packageName] ?? {};
  const own = /^@muster\/(.+)/.exec(module)?.[1];
  return own === undefined
    ? namesIn(libraries).some((pattern) => matches(module, pattern))
    : namesIn(packages).some((allowed) => isAllowedBy(allowed, own));
}

function forbiddenImportsOf(source: Importer): string[] {
  return importsIn(source.text)
    .filter((module) => !mayImport(source, module))
    .map((module) => `${source.name} imports ${module}`);
}

test('allowed-imports.ts has a row for each package', () => {
  expect(Object.keys(allowedImports).sort()).toEqual(allPackages.map(({ name }) => name).sort());
});

test('each package imports only what allowed-imports.ts allows', () => {
  const code = sources.filter(({ name }) => !/\.test\.ts$|\/testing\//.test(name));
  expect(code.flatMap(forbiddenImportsOf)).toEqual([]);
});

// What only tests import belongs in devDependencies.
test.each(allPackages)(
  'the dependencies in the package.json of $name are those in allowed-imports.ts',
  ({ name, directory }) => {
    const manifest = readFileSync(join(directory, 'package.json'), 'utf8');
    const { dependencies = {} } = JSON.parse(manifest) as { dependencies?: object };

    const allowed = allowedModulesOf(name).map((module) => /^(?:@[^/]+\/)?[^/]+/.exec(module)?.[0]);
    expect(new Set(Object.keys(dependencies))).toEqual(new Set(allowed));
  },
);

test.each([
  ['agent', "import { openRegistry } from '@muster/registry/registry';"],
  ['agent', "import type {\n  Registry,\n} from '@muster/registry/registry';"],
  ['agent', "export { openRegistry } from '../../registry/src/registry.ts';"],
  ['agent', "import { readFile } from 'node:fs/promises';"],
  ['agent', "import { readFile } from 'fs';"],
  ['client', "import { errorCodes } from '@muster/protocol/schemas/error-codes';"],
  ['cli', "const { openSystemd } = await import('@muster/systemd/manager/manager');"],
  ['daemon', "import { until } from '@muster/registry/testing/fixture';"],
  ['project-files', "import { confineUnit } from '@muster/core/confinement/confine-unit';"],
  ['daemon', "import 'etcd3';"],
  ['daemon', "import { Lab } from '@muster/lab/lab';"],
  ['web', "import { join } from 'node:path';"],
])('this is refused in %s: %j', (packageName, text) => {
  expect(forbiddenImportsOf({ packageName, name: `${packageName}/a.ts`, text })).toHaveLength(1);
});
