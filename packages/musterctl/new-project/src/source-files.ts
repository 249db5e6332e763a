import { existsSync, readdirSync } from 'node:fs';
import { posix } from 'node:path';
import { succeeds } from '@muster/core/runtime/errors';
import { readIfPresent } from './application-files.ts';

export interface SourceFile {
  /** From the application's folder, with slashes. */
  readonly path: string;
  readonly text: string;
}

const maxDepth = 4;
const otherFolders = /^[._]|^(?:units|node_modules|vendor|venv|tests?|testdata|docs|examples?)$/;
const testFiles = /^test_|^(?:tests?|conftest)\.py$|_test\.\w+$/;

/** Returns the application's own code without its lines of comment, the shortest paths first. */
export function readSourceFiles(ending: '.py' | '.go'): SourceFile[] {
  const comment = ending === '.py' ? /^[ \t]*#.*/gm : /^[ \t]*\/\/(?!go:build).*/gm;
  return listFiles('.', 0)
    .filter((path) => path.endsWith(ending) && !testFiles.test(posix.basename(path)))
    .map((path) => ({ path, text: (readIfPresent(path) ?? '').replace(comment, '') }));
}

function listFiles(folder: string, depth: number): string[] {
  const entries = readdirSync(folder, { withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  const folders = entries
    .filter((entry) => entry.isDirectory() && !otherFolders.test(entry.name) && depth < maxDepth)
    .map((entry) => posix.join(folder, entry.name))
    .filter((path) => !existsSync(`${path}/pyvenv.cfg`) && !existsSync(`${path}/go.mod`))
    // The volume of a container, for example, can belong to another user.
    .filter((path) => succeeds(() => readdirSync(path)));
  return [
    ...files.map((entry) => posix.join(folder, entry.name)),
    ...folders.flatMap((path) => listFiles(path, depth + 1)),
  ].sort((a, b) => a.split('/').length - b.split('/').length);
}
