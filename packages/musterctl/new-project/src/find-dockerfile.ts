import { existsSync, readdirSync } from 'node:fs';
import { posix } from 'node:path';
import { dockerfileNames } from '@muster/artifacts/compose/build-context';
import { tryOrNull } from '@muster/core/runtime/errors';
import { argumentsOf, parseDockerfile } from '@muster/project-files/dockerfile/parse-dockerfile';
import { readIfPresent } from './application-files.ts';

/** A Dockerfile in another folder, such as `backend`, belongs to an application of its own. */
const packagingFolder = /^(?:\.?docker|containers?|packaging|deploy(?:ment)?|build|infra|ops)$/;
const dockerfileName = /^(?:(?:Docker|Container)file(?:\.\w+)?|\w+\.Dockerfile)$/;
const maxDepth = 4;

/** Whether the name of a stage or the path of a Dockerfile says that it is not for production. */
export function isForDevelopment(name: string): boolean {
  return /(?:^|[\W_])(?:dev|develop|development|local|debug|tests?|testing)(?:[\W_]|$)/i.test(name);
}

export function findTopDockerfile(): string | undefined {
  return dockerfileNames.find((name) => existsSync(name));
}

/** Returns the application's Dockerfile, if it is at the top or the choice is evident. */
export function findDockerfile(): string | undefined {
  const top = findTopDockerfile();
  if (top !== undefined) return top;
  const fitting = listDockerfiles().filter(
    (path) => !isForDevelopment(path) && copiesApplication(path),
  );
  return fitting.length === 1 ? fitting[0] : undefined;
}

/** Returns a command for each Dockerfile that might be the application's. */
export function dockerfileCommands(): string[] {
  return listDockerfiles().map((path) => `musterctl new container --dockerfile ${path}`);
}

function listDockerfiles(folder = '.', depth = 0): string[] {
  // The volume of a container, for example, can belong to another user.
  const entries = tryOrNull(() => readdirSync(folder, { withFileTypes: true })) ?? [];
  return entries.flatMap((entry) => {
    const path = posix.join(folder, entry.name);
    if (!entry.isDirectory())
      return dockerfileName.test(entry.name) && !path.endsWith('.dockerignore') ? [path] : [];
    const isSearched = (depth === 0 ? packagingFolder : /^\w[\w.-]*$/).test(entry.name);
    return isSearched && depth < maxDepth ? listDockerfiles(path, depth + 1) : [];
  });
}

/** That of a database or a proxy copies nothing, or only files that lie beside it. */
function copiesApplication(path: string): boolean {
  const isApplication = (source: string): boolean =>
    !packagingFolder.test(source.replace(/\/.*/, '')) && existsSync(source);
  return parseDockerfile(readIfPresent(path) ?? '')
    .filter(({ keyword }) => keyword === 'COPY' || keyword === 'ADD')
    .filter(({ flags }) => !flags.some((flag) => flag.startsWith('--from=')))
    .flatMap(({ rest }) => argumentsOf(rest).slice(0, -1))
    .some((source) => isApplication(posix.join('.', source)));
}
