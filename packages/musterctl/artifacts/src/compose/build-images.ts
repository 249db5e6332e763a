import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import type { ImageBuild } from '@muster/project-files/compose/images';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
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
  for (const { service, source, flags, context: cwd, ...build } of builds) {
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
    folders.set(source, folder);
    volumes.set(source, volumesOf(program, tag));
  }
  return { folders, volumes };
}

/** Images are large and may have secrets, so this folder is removed after a signal too. */
function makeExportsFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'muster-images-'));
  const remove = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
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
