import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { readIfPresent, readPackageJson } from './application-files.ts';
import { frameworks } from './frameworks.ts';
import type { Framework } from './frameworks.ts';
import { readPythonPackages } from './python-requirements.ts';

export interface FoundFramework extends Framework {
  /** What shows that the application uses it, such as `package.json names astro`. */
  readonly evidence: string;
}

const isPython = ({ stack }: Framework): boolean => stack === 'python' || stack === 'django';

export function findNodeFramework(folder = '.'): FoundFramework | undefined {
  const { dependencies, devDependencies } = readPackageJson(folder);
  const names = Object.keys({ ...dependencies, ...devDependencies });
  const rows = frameworks.filter((row) => !isPython(row) && row.stack !== 'container');
  return findRow(rows, folder, { file: 'package.json', names });
}

export function findPythonFramework(): FoundFramework | undefined {
  return findRow(frameworks.filter(isPython), '.', readPythonPackages() ?? { file: '', names: [] });
}

export function findContainerFramework(): FoundFramework | undefined {
  const rows = frameworks.filter(({ stack }) => stack === 'container');
  return findRow(rows, '.', { file: '', names: [] });
}

/** Returns the name and the text, without its lines of comment, of a file such as `vite.config.*`. */
export function readConfiguration(
  pattern: string,
  folder = '.',
): { name: string; text: string } | undefined {
  const stem = pattern.slice(0, -1);
  const name = pattern.endsWith('.*')
    ? readdirSync(folder).find(
        (each) => each.startsWith(stem) && /^[cm]?[jt]s$/.test(each.slice(stem.length)),
      )
    : pattern;
  if (name === undefined || !existsSync(join(folder, name))) return undefined;
  const text = readIfPresent(join(folder, name)) ?? '';
  return { name, text: text.replace(/^\s*(?:\/\/.*|\/\*[^]*?\*\/)/gm, '') };
}

function findRow(
  rows: readonly Framework[],
  folder: string,
  named: { file: string; names: readonly string[] },
): FoundFramework | undefined {
  for (const row of rows) {
    if (!row.packages.every((name) => named.names.includes(name))) continue;
    const evidence =
      row.packages.length === 0 ? [] : [`${named.file} names ${row.packages.join(' and ')}`];

    if (row.file !== undefined) {
      const file = readConfiguration(row.file, folder);
      const setting = row.setting?.exec(file?.text ?? '');
      if (file === undefined || setting === null) continue;
      evidence.push(setting ? `${file.name} has ${setting[0]}` : `there is ${file.name}`);
    }
    return { ...row, evidence: evidence.join(', and ').replace(/\s+/g, ' ') };
  }
  return undefined;
}
