import { isPodmanBefore } from '@muster/core/quadlet/podman-version';
import { findNeededStages, flagValues, mountsOf } from './stages.ts';
import type { Mount, StageInstruction } from './stages.ts';

interface Syntax {
  readonly name: string;
  /** The first podman that takes it. Null if none does. */
  readonly since: string | null;
  readonly isIn: (instruction: StageInstruction) => boolean;
  readonly remedy: string;
}

const hasFlag =
  (name: string, harmless?: string) =>
  ({ flags }: StageInstruction): boolean =>
    flags.some((flag) => flag.split('=')[0] === name && flag !== harmless);

const hasMount =
  (type: string, test: (mount: Mount) => boolean) =>
  (instruction: StageInstruction): boolean =>
    mountsOf(instruction).some((mount) => mount.type === type && test(mount));

const syntaxes: readonly Syntax[] = [
  {
    name: 'A heredoc',
    since: '5.0',
    isIn: ({ heredocLines }) => heredocLines.length > 0,
    remedy: 'Join the commands with &&, or put the text into a file and COPY that.',
  },
  {
    name: 'A blank after <<',
    since: '5.6',
    isIn: ({ heredocLines, rest }) => heredocLines.length > 0 && /(?:^|\s)\d*<<-?\s/.test(rest),
    remedy: 'Remove the blank, as in <<EOF.',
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
    isIn: hasFlag('--parents', '--parents=false'),
    remedy: 'Write one COPY for each folder, such as COPY app/package.json app/.',
  },
  {
    name: 'A secret mount with env=',
    since: '6.0',
    isIn: hasMount('secret', ({ env }) => env !== undefined),
    remedy: 'Remove env=, and begin the command with export NAME="$(cat /run/secrets/ID)" &&.',
  },
  {
    name: 'A symbolic --chmod',
    since: null,
    isIn: (each) => flagValues(each, 'chmod').some((mode) => /^[ugoa]*[-+=]/.test(mode)),
    remedy: 'Write an octal mode, such as --chmod=755, or add a RUN chmod.',
  },
  {
    name: 'A secret mount without id=',
    since: '6.0',
    isIn: hasMount('secret', ({ id }) => id === undefined),
    remedy: 'Add id=NAME.',
  },
  {
    name: '--start-interval',
    since: '5.1',
    isIn: hasFlag('--start-interval'),
    remedy: 'Remove it.',
  },
  {
    name: 'A cache mount with sharing=private',
    since: null,
    isIn: hasMount('cache', ({ sharing }) => sharing === 'private'),
    remedy: 'Write sharing=locked.',
  },
  {
    name: 'A tmpfs mount with size=',
    since: null,
    isIn: hasMount('tmpfs', ({ size }) => size !== undefined),
    remedy: 'Remove size=.',
  },
  {
    name: 'A required SSH mount',
    since: null,
    isIn: hasMount('ssh', ({ required }) => required === '' || required === 'true'),
    remedy: 'The builder has no SSH agent, so pass the key in a secret mount.',
  },
  {
    name: 'ADD from git over SSH',
    since: null,
    isIn: ({ keyword, rest }) => keyword === 'ADD' && /^(?:git@[^/\s]+:|ssh:\/\/)/.test(rest),
    remedy: 'Use RUN git clone, with the key in a secret mount.',
  },
  {
    name: '--keep-git-dir',
    since: null,
    isIn: hasFlag('--keep-git-dir', '--keep-git-dir=false'),
    remedy: 'Use RUN git clone.',
  },
  {
    name: '--unpack',
    since: null,
    isIn: hasFlag('--unpack'),
    remedy: 'Remove it, and unpack a download with RUN tar. COPY leaves a local archive packed.',
  },
  {
    name: 'RUN --security',
    since: null,
    isIn: hasFlag('--security'),
    remedy: 'Remove it.',
  },
  {
    name: 'RUN --device',
    since: null,
    isIn: hasFlag('--device'),
    remedy: 'Remove it.',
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
