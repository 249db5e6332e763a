import { existsSync } from 'node:fs';
import { execLine } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';

export function readBinary({ project }: Choices): Application {
  return {
    values: { hasDist: existsSync(`dist/${project}`) },
    parts: [],
    packages: [],
    toExecLine: (command) => execLine(withShippedBinary(project, command)),
    notes: [],
    warnings: [],
  };
}

/** The template ships `dist/PROJECT` as `server`, so the command has to call it by that name. */
function withShippedBinary(project: string, command: string): string {
  const localPaths = [`dist/${project}`, `./dist/${project}`];
  return command.replace(/[^\s;&|()'"]+/g, (word) =>
    localPaths.includes(word) ? './server' : word,
  );
}
