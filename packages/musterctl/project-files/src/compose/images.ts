import { isAbsolute, join } from 'node:path';
import { qualifiedImageName } from '@muster/core/quadlet/images';
import type { UnitBuilder } from './unit-builder.ts';
import {
  entriesOf,
  isNull,
  isTrue,
  refuse,
  textLike,
  textOf,
  composeValueAtPath,
} from './values.ts';
import type { ComposeValue } from './values.ts';

/** An image that has to be built on this computer. */
export interface ImageBuild {
  readonly service: string;
  /** The path under which units name the image. It exists only after `--write-units`. */
  readonly source: string;
  readonly context: string;
  readonly platform: string | undefined;
  /** The flags that `podman build` and `docker build` have in common. */
  readonly flags: readonly string[];
}

/** The treatment of `build`: `lint` only checks it, and `sync` refuses it. */
export type BuildMode = 'build' | 'check' | 'refuse';

/** Translates `image`, `pull_policy` and `build`. @returns the service's own build */
export function addImage(unit: UnitBuilder, mode: BuildMode): ImageBuild | undefined {
  const [image, build, policy] = ['image', 'build', 'pull_policy'].map((key) => unit.get(key));
  const buildsImage = ([, other]: [string, ComposeValue]) =>
    image &&
    composeValueAtPath(other, 'build') &&
    composeValueAtPath(other, 'image')?.text === image.text;
  const service = build ? unit.name : [...unit.project.services].find(buildsImage)?.[0];
  if (service !== undefined) {
    const source = `./muster-images/${service}`;
    const Image = mode === 'build' ? `oci:${source}` : 'localhost/not-built:1';
    unit.add(build ?? unit.definition, 'Container', { Image });
    if (build && mode === 'refuse')
      refuse(build, 'sync builds nothing: push the image and name it, or use "musterctl apply"');
    return build && { service, source, ...readBuild(unit, build, mode) };
  }
  if (!image) refuse(unit.definition, `${unit.name} needs "image" or "build"`);
  const reference = /^[a-z0-9][\w.:/@-]*(?<![:/@])$/i;
  unit.add(image, 'Container', {
    Image: qualifiedImageName(textLike(image, reference, 'an image')),
  });
  if (!policy) return undefined;
  const policies = /^(?:always|never|missing|if_not_present)$/;
  const text = textLike(policy, policies, 'always, never or missing');
  // With Pull=always, a restart would fail whenever the registry is down.
  if (text === 'always' || text === 'never')
    unit.add(policy, 'Container', { Pull: text.replace('always', 'newer') });
  return undefined;
}

function readBuild(unit: UnitBuilder, build: ComposeValue, mode: BuildMode) {
  const { project } = unit;
  const keys = ['context', 'dockerfile', 'target', 'network', 'args', 'no_cache', 'pull'] as const;
  const fields = project.findings.fields(build, keys);
  const folder = fields.context && textLike(fields.context, /^(?!\w+:\/\/|git@)/, 'a local folder');
  const context = project.resolve(folder ?? '.');
  const file = fields.dockerfile ? textOf(fields.dockerfile) : 'Dockerfile';
  const dockerfile = isAbsolute(file) ? file : join(context, file);
  if (!project.exists(dockerfile))
    refuse(build, `${dockerfile} does not exist: correct "context" or "dockerfile"`);
  const flags = [`--file=${isAbsolute(file) ? file : `./${file}`}`];
  for (const key of ['target', 'network'] as const)
    if (fields[key]) flags.push(`--${key}=${textOf(fields[key])}`);
  if (isTrue(fields.no_cache)) flags.push('--no-cache');
  if (isTrue(fields.pull)) flags.push('--pull');
  for (const [name, value] of entriesOf(fields.args)) {
    const text = isNull(value) ? project.lookup(name) : textOf(value);
    if (text !== undefined) flags.push(`--build-arg=${name}=${text}`);
  }
  const ignoreFile = join(context, '.dockerignore');
  const ignored = project.exists(ignoreFile) ? project.read(ignoreFile).text : '';
  const isDecided = /^!?[*/]*(?:\.env\*?|\.?\*)\s*$/m.test(ignored);
  // `plan` and `apply` look at all files that the Dockerfile copies.
  if (mode === 'check' && project.exists(join(context, '.env')) && !isDecided)
    project.findings.warn(build, 'the image may get the secrets of .env: add it to .dockerignore');
  return { context, flags, platform: unit.get('platform')?.text };
}
