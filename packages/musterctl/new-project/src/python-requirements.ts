import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readIfPresent } from './application-files.ts';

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

  const project = packagesOf('pyproject.toml', [
    ...standardDependencies(),
    ...keysOf(readTomlTable('pyproject.toml', 'tool.poetry.dependencies')),
  ]);
  // Many a pyproject.toml has only the settings of tools.
  if (project.names.length > 0) return project;
  if (!existsSync('Pipfile')) return undefined;
  return packagesOf('Pipfile', keysOf(readTomlTable('Pipfile', 'packages')));
}

/** Returns the lines of a table. That is enough for hints, and the build uses a real parser. */
export function readTomlTable(path: string, name: string): string {
  const tables = (readIfPresent(path) ?? '').split(/^[ \t]*(?=\[+[\w.-]+\]+[ \t]*(?:#.*)?$)/m);
  return tables.find((table) => table.startsWith(`[${name}]`)) ?? '';
}

function packagesOf(file: string, requirements: readonly string[]): PythonPackages {
  const names = requirements.flatMap((line) => /^\w[\w.-]*/.exec(line.trim()) ?? []);
  return { file, names: names.map((name) => name.toLowerCase().replace(/[_.]/g, '-')) };
}

function readRequirements(path: string, seen: Set<string>): string[] {
  if (seen.has(path)) return [];
  seen.add(path);
  const text = readIfPresent(path) ?? '';
  // "pip freeze >" writes UTF-16 in PowerShell.
  const decoded = text.includes('\0') ? readFileSync(path, 'utf16le') : text;
  return decoded.split('\n').flatMap((line) => {
    const included = /^\s*(?:-r|--requirement)[\s=]*(\S+)/.exec(line)?.[1];
    return included ? readRequirements(join(dirname(path), included), seen) : line;
  });
}

function standardDependencies(): string[] {
  const table = readTomlTable('pyproject.toml', 'project');
  const rest = table.split(/^\s*dependencies\s*=\s*\[/m)[1] ?? '';
  const tokens: string[] = rest.match(/"(?:[^"\\]|\\.)*"|'[^']*'|#.*|\]/g) ?? [];
  return tokens
    .slice(0, tokens.indexOf(']'))
    .filter((token) => !token.startsWith('#'))
    .map((token) => token.slice(1, -1));
}

function keysOf(table: string): string[] {
  return [...table.matchAll(/^\s*["']?([\w.-]+)["']?\s*=/gm)].map(([, key = '']) => key);
}
