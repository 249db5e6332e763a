import { readIfPresent } from './application-files.ts';

const requirementsFiles = [
  'requirements.txt',
  'requirements/production.txt',
  'requirements/prod.txt',
];

/** Returns the file that lists the application's packages, and their names in lower case. */
export function readPythonPackages(): { file: string; names: string[] } | undefined {
  for (const file of requirementsFiles) {
    const text = readIfPresent(file);
    if (text !== null) return { file, names: text.toLowerCase().match(/^[\w.-]+/gm) ?? [] };
  }
  return undefined;
}
