import { randomUUID } from 'node:crypto';
import type { BuildJob } from '@muster/protocol/bodies';
import imagesScript from './images.sh' with { type: 'text' };

export type ImageJob = NonNullable<BuildJob['image']>;

/** Where the build of an image leaves it. */
export const imageOutputPath = '.muster-image';

/** A step that follows an `ARG` of this name is never taken from the cache. */
export const uniqueArgument = 'MUSTER_BUILD_ID';

const inOwnNamespaces = 'exec unshare --mount --pid --fork --kill-child --mount-proc bash -c "$@"';

/**
 * Returns the command for builder.sh, followed by its arguments.
 * @param passed - the variables that the builder has. podman reads their values from there.
 */
export function imageCommand(image: ImageJob, passed: readonly string[]): string[] {
  const secrets = image.secrets.flatMap((id) => {
    const name = passed.find((each) => isSecretOf(id, each));
    return name === undefined ? [] : { id, name };
  });
  const args = [...image.args, ...passed.filter((name) => image.declaredArgs.includes(name))];
  if (image.dockerfile.includes(uniqueArgument)) args.push(`${uniqueArgument}=${randomUUID()}`);
  const flags = [
    ...(image.target === null ? [] : [`--target=${image.target}`]),
    ...args.map((arg) => `--build-arg=${arg}`),
    ...secrets.map(({ id, name }) => `--secret=id=${id},env=${name}`),
  ];
  const tag = `localhost/image:${image.name}`;
  const secretNames = secrets.map(({ name }) => name).join(' ');
  const operands = [tag, imageOutputPath, image.dockerfile, secretNames];
  return [inOwnNamespaces, imagesScript, 'images', ...operands, ...flags];
}

/** Whether the Dockerfile would use this variable, as an argument or a secret. */
export function usesVariable({ declaredArgs, secrets }: ImageJob, name: string): boolean {
  return declaredArgs.includes(name) || secrets.some((id) => isSecretOf(id, name));
}

/** Ids are usually written like `npm-token`, and variables like `NPM_TOKEN`. */
function isSecretOf(id: string, variable: string): boolean {
  return id.replace(/\W/g, '_').toUpperCase() === variable.toUpperCase();
}
