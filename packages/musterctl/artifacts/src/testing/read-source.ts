import type { Manifest } from '@muster/core/files/manifest';
import type { FileSource } from '@muster/core/files/sources';
import type { FileSourceLocator } from '@muster/files/sources/listing';
import type { LocalBundle } from '../files/local-bundle.ts';
import { FileSourceReader } from '../files/source-reader.ts';
import type { Terminal } from '@muster/cli-base/output/terminal';

export const quietTerminal: Terminal = {
  print: () => {},
  printError: () => {},
  write: async () => {},
  progress: () => {},
  isLive: false,
  canPrompt: false,
  hasColour: false,
  openScreen: () => null,
};

type Options = Partial<Pick<FileSource, 'sha256' | 'unpack'>> & {
  readonly origin?: FileSourceLocator;
  readonly isProject?: boolean;
};

/** Reads a source as `verify` would for a unit file in `folder`. */
export async function readSource(
  folder: string,
  source: string,
  { sha256 = null, unpack = null, isProject = false, ...rest }: Options = {},
): Promise<LocalBundle> {
  const reader = new FileSourceReader({
    terminal: quietTerminal,
    connect: null,
    isProject,
    ...rest,
  });
  const line = { index: 0, option: 'Files', destination: '/opt/x', architecture: null };
  const read = await reader.readPath({ ...line, source, isUrl: false, sha256, unpack }, folder);
  return read.bundle;
}

/** Lists a bundle like `ls -F`, without its top. */
export function namesIn({ manifest }: { readonly manifest: Manifest }): string[] {
  return manifest.entries.slice(1).map((entry) => {
    if (entry.type === 'link') return `${entry.path} -> ${entry.target}`;
    return entry.path + (entry.type === 'folder' ? '/' : entry.isExecutable ? '*' : '');
  });
}
