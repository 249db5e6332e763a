import { existsSync } from 'node:fs';
import { execLine } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { readGoModule } from './read-go-module.ts';

export function readBinary(choices: Choices): Application {
  if (choices.build) return readGoModule(choices);

  const { project, start } = choices;
  const toExecLine = (command: string): string => execLine(withShippedBinary(project, command));
  return {
    values: { hasDist: existsSync(`dist/${project}`), start: start && toExecLine(start) },
    parts: [],
    packages: [],
    toExecLine,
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
