import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { pathBelow } from '@muster/core/files';
import type { Manifest, ManifestEntry } from '@muster/core/files';
import { isUtf8Name } from '@muster/files/sources/listing';
import { displayPath, FileSourceError } from '../files/local-bundle.ts';
import { manifestOf } from '@muster/files/sources/read-bundle';
import type { BuilderChannel } from './builder-channel.ts';

/** A file or folder of a build's result that a `Files=` line names. */
export interface BuildOutput {
  /** The path in the build's working directory, which itself is ''. */
  readonly path: string;
  /** The source as the unit file names it. */
  readonly label: string;
}

/** This is more than the listing of the largest bundle needs. */
const maxListingBytes = 192 * 1024 ** 2;

/**
 * Returns the manifest of an output. The builder computes the checksums, so that files which the
 * cluster already has never leave it. The cluster verifies them when it receives the others.
 * @param directory - the builder's cache directory
 * @throws {FileSourceError}
 */
export async function readOutputManifest(
  channel: BuilderChannel,
  { path, label }: BuildOutput,
  directory: string,
): Promise<Manifest> {
  const [code, bytes] = await channel.request('list', [path]);
  if (code === 'missing')
    throw new FileSourceError(`the build has not made ${label}: correct its command, or Files=`);
  if (code === 'outside')
    throw new FileSourceError(`${label} is a link out of the build: let the build copy the files`);
  if (!(Number(bytes) <= maxListingBytes))
    throw new FileSourceError(`${label} has too many entries: divide it`);

  const listing = gunzipSync(await buffer(channel.data()), { maxOutputLength: maxListingBytes });
  const entries = parseListing(listing.toString(), label);
  if (entries.every(({ type }) => type === 'folder'))
    throw new FileSourceError(`${label} has no files after the build: correct its command`);

  for (const entry of entries) {
    if (entry.type !== 'link' || pathBelow(directory, entry.target) === null) continue;
    throw new FileSourceError(
      `${displayPath(label, entry.path)} is a link to ${entry.target}, which only the build has: let it make a copy or a relative link`,
    );
  }
  return manifestOf(entries, label);
}

/** Parses what `print_listing` of builder.sh prints. */
function parseListing(text: string, label: string): ManifestEntry[] {
  const words = text.split('\0');
  let end = 0;
  while (words[end]) end += 2;

  // sha256sum names the files of a folder `./PATH`, and a single file by its absolute path.
  const checksums = new Map(
    words
      .slice(end + 1, -1)
      .map((line) => [line[66] === '.' ? line.slice(68) : '', line.slice(0, 64)]),
  );

  return Array.from({ length: end / 2 }, (_, index): ManifestEntry => {
    const [description = '', target = ''] = words.slice(2 * index, 2 * index + 2);
    const [, kind, mode = '', size, path = ''] = /^(.) (\d+) (\d+) (.*)$/s.exec(description) ?? [];
    const refuse = (problem: string): never => {
      throw new FileSourceError(`${displayPath(label, path)} ${problem}: let the build remove it`);
    };

    if (!isUtf8Name(path + target)) refuse('has a name that is not UTF-8');
    if (kind === 'd') return { type: 'folder', path };
    if (kind === 'l') return { type: 'link', path, target };
    if (kind !== 'f') refuse('is not a file, a folder or a link');
    const isExecutable = (Number.parseInt(mode, 8) & 0o100) !== 0;
    return {
      type: 'file',
      path,
      size: Number(size),
      sha256: checksums.get(path) ?? '',
      isExecutable,
    };
  });
}
