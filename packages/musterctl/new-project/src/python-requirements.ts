import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { readIfPresent } from './application-files.ts';
import { fieldOf, readToml, stringsOf } from './parse-files.ts';

export interface PythonPackages {
  readonly file: string;
  /** In lower case, and with hyphens. */
  readonly names: readonly string[];
}

const requirementsFiles = [
  'requirements.txt',
  'requirements/production.txt',
  'requirements/prod.txt',
];

/** Returns the file that lists the application's packages, and their names. */
export function readPythonPackages(): PythonPackages | undefined {
  const list = requirementsFiles.find((path) => existsSync(path));
  if (list !== undefined) return packagesOf(list, readRequirements(list, new Set()));

  const settings = readToml('pyproject.toml');
  const project = packagesOf('pyproject.toml', [
    ...stringsOf(fieldOf(settings, 'project', 'dependencies')),
    ...keysOf(fieldOf(settings, 'tool', 'poetry', 'dependencies')),
  ]);
  // Many a pyproject.toml has only the settings of tools.
  if (project.names.length > 0) return project;
  if (!existsSync('Pipfile')) return undefined;
  return packagesOf('Pipfile', keysOf(fieldOf(readToml('Pipfile'), 'packages')));
}

function packagesOf(file: string, requirements: readonly string[]): PythonPackages {
  const names = requirements.flatMap((line) => /^\w[\w.-]*/.exec(line.trim()) ?? []);
  return { file, names: names.map((name) => name.toLowerCase().replace(/[_.]/g, '-')) };
}

function readRequirements(path: string, seen: Set<string>): string[] {
  if (seen.has(path)) return [];
  seen.add(path);
  const text = readIfPresent(path) ?? '';
  // This is UTF-16 without a byte-order mark, which pip cannot read either.
  if (text.includes('\0'))
    throw new CommandFailedError(`${path} is not text in UTF-8: save the file in that encoding`);
  return text.split('\n').flatMap((line) => {
    const included = /^\s*(?:-r|--requirement)[\s=]*(\S+)/.exec(line)?.[1];
    return included ? readRequirements(join(dirname(path), included), seen) : line;
  });
}

function keysOf(table: unknown): string[] {
  return Object.keys(table ?? {});
}
