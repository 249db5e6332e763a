import { posix } from 'node:path';
import { argumentsOf } from './parse-dockerfile.ts';
import type { DockerfileInstruction } from './parse-dockerfile.ts';
import { contextPathOf, findNeededStages, flagValues, mountsOf } from './stages.ts';

interface DockerfileInputs {
  readonly hasTarget: boolean;
  /** The names of all stages, needed or not, in lower case. */
  readonly stages: string[];
  readonly args: string[];
  readonly secrets: string[];
  /** Paths and globs relative to the context, which itself is `.`. */
  readonly sources: { readonly path: string; readonly line: number }[];
}

/** Returns what the build of a target takes from outside. Null stands for the last stage. */
export function inspectDockerfile(text: string, target: string | null): DockerfileInputs {
  const { hasTarget, names, certain, possible } = findNeededStages(text, target);
  const args = possible
    .filter(({ keyword }) => keyword === 'ARG')
    .flatMap(({ rest }) => argumentsOf(rest).map((word) => word.replace(/=.*/, '')));
  const secrets = possible
    .flatMap(mountsOf)
    .filter(({ type }) => type === 'secret')
    .flatMap(
      ({ id, source, target: path, env }) =>
        id ?? source ?? (path === undefined ? env : posix.basename(path)) ?? [],
    );
  const sources = certain.flatMap((instruction) =>
    sourcesOf(instruction)
      .filter((path) => !/\$|^<<|^[a-z]+:\/\/|^git@/.test(path))
      .map((path) => ({ path: contextPathOf(path), line: instruction.line })),
  );
  return {
    hasTarget,
    stages: names,
    args: [...new Set(args)],
    secrets: [...new Set(secrets)],
    sources,
  };
}

/**
 * Returns the paths and globs that COPY and ADD may take from the context. A variable without a
 * known value becomes `*`.
 * @param args - the build arguments, each as `NAME=VALUE`
 */
export function findCopiedPaths(
  text: string,
  target: string | null,
  args: readonly string[],
): string[] {
  const values = new Map<string, string>();
  const expand = (word: string): string =>
    word.replace(
      /\$(\w+)|\$\{(\w+)(?::?-([^}]*))?[^}]*\}/g,
      (_, bare?: string, name?: string, fallback?: string) =>
        values.get(bare ?? name ?? '') ?? fallback ?? '*',
    );
  return findNeededStages(text, target).possible.flatMap((instruction) => {
    const { keyword, rest } = instruction;
    if (keyword === 'COPY' || keyword === 'ADD')
      return sourcesOf(instruction).map((path) => contextPathOf(expand(path)));
    for (const word of keyword === 'ARG' || keyword === 'ENV' ? argumentsOf(rest) : []) {
      const name = word.replace(/=.*/s, '');
      const setting = args.find((each) => each.startsWith(`${name}=`)) ?? word;
      if (setting !== name) values.set(name, expand(setting.slice(name.length + 1)));
    }
    return [];
  });
}

function sourcesOf(instruction: DockerfileInstruction): string[] {
  const { keyword, rest } = instruction;
  if (keyword === 'COPY' || keyword === 'ADD') {
    if (flagValues(instruction, 'from').length > 0) return [];
    return argumentsOf(rest.replace(/(<<-?)\s+/g, '$1')).slice(0, -1);
  }
  return mountsOf(instruction)
    .filter(({ type, from }) => type === 'bind' && from === undefined)
    .map(({ source }) => source ?? '.');
}
