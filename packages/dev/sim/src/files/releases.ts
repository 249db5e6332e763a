import { createHash } from 'node:crypto';
import { makeManifest } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import type { Digest } from '@muster/core/model/bundle';

/** One version of the program of all units. */
export interface Release {
  readonly number: number;
  readonly manifests: readonly Manifest[];
}

function bundleOf(...names: readonly string[]): Manifest {
  const files = names.map((path) => {
    const sha256 = createHash('sha256').update(path).digest('hex');
    return { type: 'file', path, size: 100, sha256, isExecutable: false } as const;
  });
  return makeManifest([{ type: 'folder', path: '' }, ...files]);
}

const settings = bundleOf('settings');

/**
 * Some releases share a file, and two share a whole bundle. Rot hits the first file of a bundle.
 */
export const releases: readonly Release[] = [
  [bundleOf('program-0', 'z-library')],
  [bundleOf('program-1', 'z-library'), settings],
  [bundleOf('a-library', 'program-2')],
  [bundleOf('a-library', 'program-3'), settings],
  [bundleOf('program-4')],
].map((manifests, number) => ({ number, manifests }));

export const allBundles: readonly Manifest[] = [
  ...new Set(releases.flatMap((each) => each.manifests)),
];

/** Two instances and a global unit of a project, and a unit that is started by hand. */
export const unitNames = ['web@1.service', 'web@2.service', 'edge.service', 'solo.service'];

/** Names a bundle in the trace. */
export function shown(digest: Digest): string {
  return `tree-${digest.slice(0, 8)}`;
}

/** Returns the text that musterctl would send. A stop takes a while, in which the files are in use. */
export function textOf({ number, manifests }: Release, isGlobal: boolean): string {
  return [
    '[Service]',
    `ExecStart=/opt/0/program --release ${number}`,
    'ExecStop=/bin/sleep 0.3',
    'Restart=always',
    '[X-Fleet]',
    'MinReadySec=0',
    ...(isGlobal ? ['Global=true'] : []),
    ...manifests.map((_, i) => `Files=${i}:/opt/${i}`),
    '[X-Files]',
    ...manifests.map(({ digest }, i) => `Tree=sha256:${digest}:/opt/${i}`),
    '',
  ].join('\n');
}

/** Returns the bundles that the program of a text needs, whatever else the text says. */
export function bundlesOf(text: string): Digest[] {
  const release = releases[Number(/--release (\d+)/.exec(text)?.[1])];
  return release?.manifests.map(({ digest }) => digest) ?? [];
}
