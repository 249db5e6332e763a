import { createHash } from 'node:crypto';
import { lstatSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { makeManifest } from '@muster/core/files/manifest';
import type { Manifest, ManifestEntry } from '@muster/core/files/manifest';
import { selectedFiles } from '@muster/core/files/selection';
import type { FileSelection } from '@muster/core/files/selection';
import type { BundleContentStream, BundleStore } from '@muster/core/interfaces/bundle-store';
import type { Log } from '@muster/core/runtime/log';
import { openBundleStore } from '../store/bundle-store.ts';
import { gzipFileStream } from '../stream/pack.ts';

/** Contents by path. A name that ends with `*` is executable, and a text `-> X` is a link. */
export type Contents = Readonly<Record<string, string | Uint8Array>>;

export interface TestBundle {
  readonly manifest: Manifest;
  readonly digest: string;
  /** The paths that each call of `open` has asked for. */
  readonly asked: string[][];
  readonly contentOf: (path: string) => Buffer;
  readonly open: (selection: FileSelection) => Promise<BundleContentStream>;
}

const ignore = (): void => undefined;
const silentLog: Log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
export const never = new AbortController().signal;

export function bundleOf(contents: Contents): TestBundle {
  const entries = new Map<string, ManifestEntry>();
  const bytes = new Map<string, Buffer>();
  for (const [name, content] of Object.entries(contents)) {
    const path = name.replace(/\*$/, '');
    const parts = path === '' ? [] : path.split('/');
    for (const i of parts.keys()) {
      const folder = parts.slice(0, i).join('/');
      entries.set(folder, { type: 'folder', path: folder });
    }
    if (typeof content === 'string' && content.startsWith('-> ')) {
      entries.set(path, { type: 'link', path, target: content.slice(3) });
    } else {
      bytes.set(path, Buffer.from(content));
      entries.set(path, fileEntry(path, Buffer.from(content), path !== name));
    }
  }
  const manifest = makeManifest([...entries.values()]);
  const contentOf = (path: string): Buffer => bytes.get(path) ?? Buffer.alloc(0);
  const asked: string[][] = [];
  const open = (selection: FileSelection): Promise<BundleContentStream> => {
    const files = selectedFiles(manifest, selection);
    asked.push(files.map(({ path }) => path));
    return Promise.resolve({
      selection,
      chunks: gzipFileStream(files, ({ path }) => [contentOf(path)]),
    });
  };
  return { manifest, digest: manifest.digest, asked, contentOf, open };
}

export function add(store: BundleStore, { manifest, open }: TestBundle): Promise<void> {
  return store.add(manifest, open, { signal: never });
}

/** Returns the digest of what is on the disk. It shares no code with the store. */
export function digestAt(top: string): string {
  const entriesAt = (path: string): ManifestEntry[] => {
    const full = join(top, path);
    const stats = lstatSync(full);
    if (stats.isSymbolicLink()) return [{ type: 'link', path, target: readlinkSync(full) }];
    if (stats.isFile()) return [fileEntry(path, readFileSync(full), (stats.mode & 0o111) !== 0)];
    const below = readdirSync(full).flatMap((name) => entriesAt(join(path, name)));
    return [{ type: 'folder', path }, ...below];
  };
  return makeManifest(entriesAt('')).digest;
}

export async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}

export async function* chunksOf(...chunks: Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

/** Returns bytes that gzip cannot shrink, the same for the same arguments. */
export function noise(seed: string | number, bytes: number): Buffer {
  return createHash('shake128', { outputLength: bytes }).update(String(seed)).digest();
}

/** Gives each test a folder, and stores in it that are closed afterwards. */
export function useStores(): {
  folder: () => string;
  open: (name?: string, reserveBytes?: () => number) => ReturnType<typeof openBundleStore>;
} {
  let folder = '';
  const stores: BundleStore[] = [];
  beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'muster-store-'))));
  afterEach(async () => {
    for (const store of stores.splice(0)) await store.close();
    rmSync(folder, { recursive: true });
  });
  return {
    folder: () => folder,
    open: (name = 'files', reserveBytes = () => 0) => {
      const store = openBundleStore({
        directory: join(folder, name),
        reserveBytes,
        log: silentLog,
      });
      stores.push(store);
      return store;
    },
  };
}

function fileEntry(path: string, content: Buffer, isExecutable: boolean): ManifestEntry {
  const sha256 = createHash('sha256').update(content).digest('hex');
  return { type: 'file', path, size: content.length, sha256, isExecutable };
}

export function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>();
  return { opened, open };
}
