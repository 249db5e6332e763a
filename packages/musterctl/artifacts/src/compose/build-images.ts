import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix, resolve } from 'node:path';
import { messageOf, tryOrNull } from '@muster/core/runtime/errors';
import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { ImageBuild } from '@muster/project-files/compose/images';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { copyBuildContext } from './build-context.ts';
import { readContextRules } from './context-rules.ts';
import { flagsForPodman } from './podman-cache.ts';

let exportsFolder: string | undefined;

/**
 * Builds images, and exports each as a folder with one file for each layer.
 * @returns the folder and the `VOLUME` paths for each source. The folders are removed when the process ends.
 */
export async function buildImages(
  context: CommandContext,
  project: string,
  builds: readonly ImageBuild[],
): Promise<{ folders: Map<string, string>; volumes: Map<string, string[]> }> {
  const volumes = new Map<string, string[]>();
  const folders = new Map<string, string>();
  if (builds.length === 0) return { folders, volumes };
  const program = ['podman', 'docker'].find((each) => spawnSync(each, ['info']).status === 0);
  if (program === undefined)
    throw new CommandFailedError(
      'building an image needs podman or docker on this computer: install or start one',
    );
  if (program === 'docker' && spawnSync(program, ['buildx', 'version']).status !== 0)
    throw new CommandFailedError(
      'building an image needs the buildx plugin of Docker: install docker-buildx or docker-buildx-plugin',
    );
  const top = mkdtempSync(join((exportsFolder ??= makeExportsFolder()), 'build-'));
  for (const build of builds) {
    const { service, source } = build;
    const { context: cwd, flags } = await withCopiedContext(context, build, top);
    const run = async (command: string, ...args: string[]): Promise<void> => {
      // Standard output is reserved for the plan.
      const child = spawn(command, args, { cwd, stdio: ['ignore', 2, 2] });
      const [status] = await once(child, 'close').catch(() => [null]);
      if (status !== 0)
        throw new CommandFailedError(
          `${command} ${args[0]} failed for ${service}: nothing was changed`,
        );
    };
    const platform = build.platform ?? (await clusterPlatform(context, composeRemedy));
    const [tag, folder] = [`localhost/muster-${project}:${service}`, join(top, service)];
    context.terminal.printError(`Building ${service} for ${platform} with ${program}`);
    // Docker's provenance has the time of the build, which would make each image a new one.
    const own = program === 'podman' ? '--format=docker' : '--provenance=false';
    const given = program === 'podman' ? await flagsForPodman({ context: cwd, flags }, top) : flags;
    await run(program, 'build', own, `--platform=${platform}`, `--tag=${tag}`, ...given, '.');
    if (program === 'podman')
      await run(program, 'save', '--quiet', '--format=oci-dir', '-o', folder, tag);
    else {
      mkdirSync(folder);
      await run(program, 'save', '-o', join(top, '.tar'), tag);
      await run('tar', '-xf', join(top, '.tar'), '-C', folder);
    }
    if (!existsSync(join(folder, 'oci-layout')))
      throw new CommandFailedError(`${program} exports no OCI images: use Docker 25 or later`);
    removeFolder(cwd);
    folders.set(source, folder);
    volumes.set(source, volumesOf(program, tag));
  }
  return { folders, volumes };
}

/** Returns the context and the flags with which a build gets no private files. */
async function withCopiedContext(
  { terminal }: CommandContext,
  { service, context, flags }: ImageBuild,
  folder: string,
): Promise<Pick<ImageBuild, 'context' | 'flags'>> {
  const valueOf = (name: string) => flags.find((flag) => flag.startsWith(name))?.slice(name.length);
  const dockerfile = resolve(context, valueOf('--file=') ?? 'Dockerfile');
  const copy = join(folder, `.context-${service}`);
  try {
    const rules = await readContextRules(dockerfile, resolve(context), valueOf('--target='));
    const leftOut = copyBuildContext(context, copy, rules);
    // Without its .env, a program may run with its defaults, and nobody would notice.
    const secret = leftOut.find(rules.isUndecided);
    if (secret !== undefined)
      throw new Error(
        `its image could get the secrets of ${secret}: add ${secret} to .dockerignore, or !${secret} if the image is to have it`,
      );
    const named = leftOut.filter((path) => path !== '.git');
    if (named.length > 0) {
      const note = `The build of ${service} does not get ${shortList(named)}, unless .dockerignore has !NAME.`;
      terminal.printError(escapeControls(note));
    }
  } catch (cause) {
    const text = `cannot build ${service} from ${context}: ${messageOf(cause)}`;
    throw new CommandFailedError(escapeControls(text), { cause });
  }
  const others = flags.filter((flag) => !flag.startsWith('--file='));
  return { context: copy, flags: [`--file=${dockerfile}`, ...others] };
}

/** Images are large and may have secrets, so this folder is removed after a signal too. */
function makeExportsFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'muster-images-'));
  const remove = (): void => removeFolder(folder);
  process.once('exit', remove);

  const onSignal = (signal: NodeJS.Signals): void => {
    // Code that handles the signal ends the process in its own time.
    if (process.listenerCount(signal) > 1) return;
    remove();
    process.off(signal, onSignal).kill(process.pid, signal);
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.prependListener(signal, onSignal);
  return folder;
}

/** The copy of a read-only folder cannot be emptied, which is no reason to fail a deploy. */
function removeFolder(folder: string): void {
  tryOrNull(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
}

function volumesOf(program: string, tag: string): string[] {
  const { status, stdout } = spawnSync(program, ['image', 'inspect', tag], { encoding: 'utf8' });
  if (status !== 0)
    throw new CommandFailedError(`${program} cannot inspect ${tag}: nothing was changed`);
  const [image]: { Config?: { Volumes?: object } }[] = JSON.parse(stdout);
  return Object.keys(image?.Config?.Volumes ?? {}).map((path) => posix.resolve('/', path));
}

const composeRemedy =
  'give each built service a "platform", and select its machines with MachineMetadata in x-muster';

/**
 * Returns the platform of the machines that have podman, such as `linux/amd64`.
 * @param remedy - ends the error for machines with different processors
 */
export async function clusterPlatform(
  { connect }: CommandContext,
  remedy: string,
): Promise<string> {
  const machines = (await connect().machines()).filter(({ podman }) => podman !== undefined);
  const [first, second] = new Set(machines.flatMap(({ architecture }) => architecture ?? []));
  if (first === undefined)
    throw new CommandFailedError(
      'no machine has podman: run "musterctl setup" with --install podman',
    );
  if (second === undefined) return `linux/${first.replace('x86-64', 'amd64')}`;
  throw new CommandFailedError(`the machines have ${first} and ${second} processors: ${remedy}`);
}
