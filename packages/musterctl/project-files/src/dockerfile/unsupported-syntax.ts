import { isPodmanBefore } from '@muster/core';
import { findNeededStages, flagValues, mountsOf } from './stages.ts';
import type { StageInstruction } from './stages.ts';

interface Syntax {
  readonly name: string;
  /** The first podman that takes it. Null if none does. */
  readonly since: string | null;
  readonly isIn: (instruction: StageInstruction) => boolean;
  readonly remedy: string;
}

const hasFlag =
  (name: string) =>
  ({ flags }: StageInstruction): boolean =>
    flags.some((flag) => flag.split('=')[0] === name);

const syntaxes: readonly Syntax[] = [
  {
    name: 'A heredoc',
    since: '5.0',
    isIn: ({ hasHeredoc }) => hasHeredoc,
    remedy: 'Join the commands with &&, or put the text into a file and COPY that.',
  },
  {
    name: '--exclude',
    since: '5.3',
    isIn: hasFlag('--exclude'),
    remedy: 'Name the files in .dockerignore.',
  },
  {
    name: '--parents',
    since: '5.5',
    isIn: hasFlag('--parents'),
    remedy: 'Write one COPY for each folder, such as COPY app/package.json app/.',
  },
  {
    name: 'A secret mount with env=',
    since: '6.0',
    isIn: (each) => mountsOf(each).some(({ type, env }) => type === 'secret' && env !== undefined),
    remedy: 'Remove env=, and begin the command with export NAME="$(cat /run/secrets/ID)" &&.',
  },
  {
    name: 'A symbolic --chmod',
    since: null,
    isIn: (each) => flagValues(each, 'chmod').some((mode) => /^[ugoa]*[-+=]/.test(mode)),
    remedy: 'Write an octal mode, such as --chmod=755, or add a RUN chmod.',
  },
];

/** Finds the syntax of BuildKit that makes the build of a target fail with this podman. */
export function findUnsupportedSyntax(
  text: string,
  target: string | null,
  podmanVersion: string,
): { line: number; message: string }[] {
  const missing = syntaxes.filter(
    ({ since }) => since === null || isPodmanBefore(podmanVersion, since),
  );
  return findNeededStages(text, target).certain.flatMap((instruction) =>
    missing
      .filter(({ isIn }) => isIn(instruction))
      .map(({ name, since, remedy }) => {
        const reason =
          since === null
            ? 'does not work with podman'
            : `needs podman ${since} or later, and the builder has ${podmanVersion}`;
        return { line: instruction.line, message: `${name} ${reason}. ${remedy}` };
      }),
  );
}
