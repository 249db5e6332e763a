import { statSync } from 'node:fs';
import { posix } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { execLine, otherCommands, readIfPresent, startNote } from './application-files.ts';
import type { Application, Choices, StartCommand } from './application-files.ts';
import { planLocalData } from './local-data.ts';
import { readSourceFiles } from './source-files.ts';
import type { SourceFile } from './source-files.ts';
import { chooseStartCommand } from './start-command.ts';

/** A main package, which the build writes to `bin/NAME`. */
interface Program {
  readonly name: string;
  readonly folder: string;
}

const minorOfDebian13 = 24;

/** Matches the program of each simple command, or the target of its `go run`. */
const programWord =
  /(?<=(?:^|[;&|])\s*(?:(?:exec|\w+=\S*)\s+)*)(go\s+run\s+)?([\w./-]+)(?=[\s;&|]|$)/g;

/** Reads the values for the template `binary` with a build. */
export function readGoModule(choices: Choices): Application {
  const goMod = readIfPresent('go.mod');
  if (goMod === null)
    throw new CommandFailedError(
      'there is no go.mod, and --build builds only Go modules: leave it out and build the program yourself, or use a Dockerfile',
    );
  const sources = readSourceFiles('.go');
  const programs = findPrograms(goMod, sources);
  if (programs.length === 0)
    throw new CommandFailedError('this Go module has no package main, so there is nothing to run');

  const start = chooseStartCommand(choices, undefined) ?? defaultCommand(programs);
  const known = [...programs, ...otherNames(start.command, programs)];
  const calledBy = (command: string): Program[] =>
    [...command.matchAll(programWord)].flatMap(
      ([, run, word = '']) => programCalled(known, word, run !== undefined) ?? [],
    );
  const withBuiltPrograms = (command: string): string =>
    command.replace(programWord, (all, run: string | undefined, word: string) => {
      const program = programCalled(known, word, run !== undefined);
      return program ? `bin/${program.name}` : all;
    });
  const toExecLine = (command: string): string => execLine(withBuiltPrograms(command));
  const called = [start.command, ...otherCommands(choices)].flatMap(calledBy);
  // A script can call any of the programs.
  const built = calledBy(start.command).length > 0 ? called : programs;
  const targets = built.map(({ name, folder }) => `${name}=${folder === '.' ? '' : './'}${folder}`);
  const data = planLocalData(choices, sources, { toExecLine });
  const needsC =
    goMod.includes('mattn/go-sqlite3') || sources.some(({ text }) => /^import "C"/m.test(text));

  return {
    values: {
      ...data.values,
      start: toExecLine(start.command),
      programs: [...new Set(targets)].join(' '),
    },
    parts: ['go-build'],
    packages: ['golang-go', ...(needsC ? ['gcc', 'libc6-dev'] : [])],
    toExecLine,
    notes: [startNote({ ...start, command: withBuiltPrograms(start.command) }), ...data.notes],
    warnings: [
      ...versionWarnings(goMod, choices),
      ...portWarnings(start, sources),
      ...data.warnings,
    ],
  };
}

/** The programs get the names that `go install` would give them. */
function findPrograms(goMod: string, sources: readonly SourceFile[]): Program[] {
  const modulePath = /^module\s+"?([\w./-]+)/m.exec(goMod)?.[1] ?? 'server';
  const folders = sources
    .filter(({ text }) => /^package\s+main\b/m.test(text) && /^func\s+main\(/m.test(text))
    .filter(({ text }) => !/^\/\/go:build (?:ignore|tools|mage)\b/m.test(text))
    .map(({ path }) => posix.dirname(path))
    .filter((folder) => /^[\w./-]+$/.test(folder));
  return [...new Set(folders)].map((folder) => ({
    name: posix.basename(folder === '.' ? modulePath.replace(/\/v\d+$/, '') : folder),
    folder,
  }));
}

/** Returns the package at the top, or else those in `cmd`, or else all. */
function likelyServers(programs: readonly Program[]): readonly Program[] {
  const groups = [/^\.$/, /^cmd(?:\/|$)/].map((pattern) =>
    programs.filter(({ folder }) => pattern.test(folder)),
  );
  return groups.find((group) => group.length > 0) ?? programs;
}

function defaultCommand(programs: readonly Program[]): StartCommand {
  const [only, ...others] = likelyServers(programs);
  if (only !== undefined && others.length === 0)
    return { command: `bin/${only.name}`, origin: `the package main in "${only.folder}"` };
  const options = programs.map(({ name }) => `--start bin/${name}`);
  throw new CommandFailedError(
    `this Go module has several programs, so name the web server with one of: ${options.join(', ')}`,
  );
}

function programCalled(
  programs: readonly Program[],
  word: string,
  isGoRun: boolean,
): Program | undefined {
  if (isGoRun) {
    const folder = posix.join(word.endsWith('.go') ? posix.dirname(word) : word, '.');
    return programs.find((each) => each.folder === folder);
  }
  return programs.find(({ name }) => name === word.replace(/^(?:\.\/)?(?:bin\/|dist\/)?/, ''));
}

/** Other builds give the only program a name such as ./main or bin/app. A script is left alone. */
function otherNames(start: string, [only, ...others]: readonly Program[]): Program[] {
  const [path, name] = /^(?:\.\/)?(?:bin|dist|\.)\/([\w-]+)(?= |$)/.exec(start) ?? [];
  if (path === undefined || name === undefined || only === undefined || others.length > 0)
    return [];
  const isFile = statSync(path, { throwIfNoEntry: false })?.isFile();
  return isFile && readIfPresent(path)?.startsWith('#!') ? [] : [{ ...only, name }];
}

function versionWarnings(goMod: string, { project }: Choices): string[] {
  const minor = Number(/^go\s+1\.(\d+)/m.exec(goMod)?.[1] ?? 0);
  if (minor <= minorOfDebian13) return [];
  return [
    `go.mod asks for Go 1.${minor}, but Debian 13 has 1.${minorOfDebian13}. To let the build download that version, run: musterctl env set ${project} GOTOOLCHAIN=auto`,
  ];
}

function portWarnings({ command }: StartCommand, sources: readonly SourceFile[]): string[] {
  // Without an address, Gin takes $PORT.
  const readsPort = /\bPORT\b|\b(?:r|router|engine)\.Run\(\)/;
  if ([command, ...sources.map(({ text }) => text)].some((text) => readsPort.test(text))) return [];
  for (const { path, text } of sources) {
    const port = /"(?:localhost|[\d.]*):(\d{2,5})"/.exec(text);
    if (port === null) continue;
    const line = text.slice(0, port.index).split('\n').length;
    return [
      `${path}:${line} has the fixed port ${port[1]}, so the health check will fail. Listen on ":" + os.Getenv("PORT"), or pass $PORT to the program with --start.`,
    ];
  }
  return [];
}
