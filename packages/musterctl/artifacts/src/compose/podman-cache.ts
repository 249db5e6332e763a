import { isUtf8 } from 'node:buffer';
import { hash, randomUUID } from 'node:crypto';
import { copyFileSync, existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { ImageBuild } from '@muster/project-files/compose/images';
import { withCacheArguments } from '@muster/project-files/dockerfile/cache-arguments';
import { hashMountedFiles, readBuildFlags } from './build-context.ts';

const uniqueArgument = 'MUSTER_CONTEXT';

/**
 * Returns the flags with which podman takes no step from its cache whose input has changed. They
 * may name a copy of the Dockerfile, which is written below `folder`.
 */
export async function flagsForPodman(
  { context, flags }: Pick<ImageBuild, 'context' | 'flags'>,
  folder: string,
): Promise<readonly string[]> {
  const { dockerfile, target, args } = readBuildFlags({ context, flags });
  const bytes = readFileSync(dockerfile);
  const encoding = isUtf8(bytes) ? 'utf8' : 'latin1';
  const original = bytes.toString(encoding);
  const rewrite = (filesAt: (path: string) => unknown, unique = uniqueArgument): string =>
    withCacheArguments(original, target, {
      filesAt,
      uniqueArgument: unique,
    });
  // Files that cannot be read count as changed, and podman decides whether it needs them.
  const hashOf = (path: string): Promise<string> =>
    hashMountedFiles(dockerfile, context, path).catch(() => randomUUID());

  const mounted = new Map<string, string>();
  const draft = rewrite((path) => mounted.set(path, '').size);
  if (draft === original) return flags;
  for (const path of mounted.keys()) mounted.set(path, await hashOf(path));

  // Compose builds at each apply, where a value that differs in each build would restart the service.
  const inputs = draft.includes(uniqueArgument) ? [await hashOf('.'), args, [...mounted]] : [];
  let text = rewrite(
    (path) => mounted.get(path),
    `${uniqueArgument}_${digestOf([original, inputs])}=1`,
  );
  for (const argument of args) {
    const start = `MUSTER_ARG_${argument.replace(/=.*/s, '')}__`;
    text = text.replaceAll(start, () => start + digestOf(argument));
  }

  const copy = join(mkdtempSync(join(folder, '.dockerfile-')), basename(dockerfile));
  writeFileSync(copy, text, encoding);
  for (const suffix of ['.dockerignore', '.containerignore'])
    if (existsSync(dockerfile + suffix)) copyFileSync(dockerfile + suffix, copy + suffix);
  return [`--file=${copy}`, ...flags.filter((flag) => !flag.startsWith('--file='))];
}

function digestOf(value: unknown): string {
  return hash('sha256', JSON.stringify(value)).slice(0, 12);
}
