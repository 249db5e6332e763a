import { pipeline } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { createGunzip } from 'node:zlib';
import { bundleLimits, makeManifestInSteps } from '@muster/core/files/manifest';
import type { Manifest, ManifestEntry } from '@muster/core/files/manifest';
import { pathBelow } from '@muster/core/files/paths';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { InvalidInputError, errorCodeOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import type { BuilderChannel } from './builder-channel.ts';

// A build can make its builder send anything. So the listing is read in bounded pieces, between
// which musterd's event loop runs and renews its lease.

/** A file or folder of a build's result that a `Files=` line names. */
export interface BuildOutput {
  /** The path in the build's working directory, which itself is ''. */
  readonly path: string;
  /** The source as the unit file names it. */
  readonly label: string;
}

/** This is more than the listing of the largest bundle needs. */
const maxListingBytes = 192 * 1024 ** 2;
/** This is more than a checksum and the longest path of a bundle need. */
const maxWordBytes = 16 * 1024;

/**
 * Returns the manifest of an output. The builder computes the checksums, so that files which the
 * cluster already has never leave it. The cluster verifies them when it receives the others.
 * @param directory - the builder's cache directory
 * @throws {CommandFailedError}
 */
export async function readOutputManifest(
  channel: Pick<BuilderChannel, 'request' | 'data'>,
  { path, label }: BuildOutput,
  directory: string,
): Promise<Manifest> {
  const [code, bytes] = await channel.request('list', [path]);
  if (code === 'missing') refuse(`the build has not made ${label}: correct its command, or Files=`);
  if (code === 'outside')
    refuse(`${label} is a link out of the build: let the build copy the files`);
  if (!(Number(bytes) <= maxListingBytes)) refuse(`${label} has too many entries: divide it`);

  const parser = new ListingParser(label, directory);
  for await (const words of readWords(channel.data(), label))
    for (const word of words) parser.read(word);
  const entries = parser.entries();
  if (entries.every(({ type }) => type === 'folder'))
    refuse(`${label} has no files after the build: correct its command`);

  try {
    const steps = makeManifestInSteps(entries);
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      await setImmediate();
    }
  } catch (error) {
    if (!(error instanceof InvalidInputError)) throw error;
    return refuse(`${label} cannot be stored: ${error.message}`);
  }
}

/** Unpacks a listing, and yields the words of each piece. Each word ends with NUL. */
async function* readWords(
  gzipped: AsyncIterable<Uint8Array>,
  label: string,
): AsyncGenerator<Buffer[]> {
  // The callback can ignore errors, because they destroy the stream and reach its reader.
  const pieces = pipeline(gzipped, createGunzip({ chunkSize: 64 * 1024 }), () => undefined);
  let rest: Buffer = Buffer.alloc(0);
  let bytes = 0;
  try {
    for await (const piece of pieces as AsyncIterable<Buffer>) {
      bytes += piece.length;
      if (bytes > maxListingBytes) refuse(`${label} has too many entries: divide it`);
      rest = Buffer.concat([rest, piece]);
      const words: Buffer[] = [];
      for (let end = rest.indexOf(0); end >= 0; end = rest.indexOf(0)) {
        words.push(rest.subarray(0, end));
        rest = rest.subarray(end + 1);
      }
      if (rest.length > maxWordBytes) refuse(`${label} has a path that is too long: shorten it`);
      yield words;
      await setImmediate();
    }
  } catch (error) {
    // The codes of zlib's errors begin with `Z_`.
    throw errorCodeOf(error).startsWith('Z_') ? damagedListingError(label) : error;
  }
}

/** Parses what `print_listing` of builder.sh prints: two words for each entry, then checksums. */
class ListingParser {
  readonly #label: string;
  readonly #directory: string;
  readonly #entries = new Map<string, ManifestEntry>();
  #description: string | null = null;
  #isAtChecksums = false;
  #entriesBytes = 0;

  constructor(label: string, directory: string) {
    this.#label = label;
    this.#directory = directory;
  }

  entries(): ManifestEntry[] {
    return [...this.#entries.values()];
  }

  read(word: Buffer): void {
    if (this.#isAtChecksums) return this.#readChecksum(word);
    this.#entriesBytes += word.length;
    if (this.#description !== null) {
      this.#add(this.#entryOf(this.#description, word.toString()));
      this.#description = null;
    } else if (word.length === 0) this.#isAtChecksums = true;
    else this.#description = word.toString();
  }

  #add(entry: ManifestEntry): void {
    if (this.#entries.has(entry.path)) throw damagedListingError(this.#label);
    this.#entries.set(entry.path, entry);
    if (this.#entries.size > bundleLimits.entries)
      refuse(`${this.#label} has more than ${bundleLimits.entries} entries: divide it`);
    if (this.#entriesBytes > bundleLimits.manifestBytes)
      refuse(`${this.#label} has too many entries: divide it`);
  }

  /** sha256sum names the files of a folder `./PATH`, and a single file by its absolute path. */
  #readChecksum(word: Buffer): void {
    const path = word.toString('latin1', 66, 67) === '.' ? word.toString('utf8', 68) : '';
    const entry = this.#entries.get(path);
    if (entry?.type !== 'file' || entry.sha256 !== '' || word.length < 67)
      throw damagedListingError(this.#label);
    this.#entries.set(path, { ...entry, sha256: word.toString('latin1', 0, 64) });
  }

  #entryOf(description: string, target: string): ManifestEntry {
    const [, kind, mode = '', size, path = ''] = /^(.) (\d+) (\d+) (.*)$/s.exec(description) ?? [];
    const refuseEntry = (problem: string): never =>
      refuse(
        `${path === '' ? this.#label : `${this.#label.replace(/\/$/, '')}/${path}`} ${problem}`,
      );

    if ((path + target).includes('\uFFFD'))
      refuseEntry('has a name that is not UTF-8: let the build remove it');
    if (kind === 'd') return { type: 'folder', path };
    if (kind === 'l') {
      if (pathBelow(this.#directory, target) === null) return { type: 'link', path, target };
      refuseEntry(
        `is a link to ${target}, which only the build has: let it make a copy or a relative link`,
      );
    }
    if (kind !== 'f') refuseEntry('is not a file, a folder or a link: let the build remove it');
    const isExecutable = (Number.parseInt(mode, 8) & 0o100) !== 0;
    return { type: 'file', path, size: Number(size), sha256: '', isExecutable };
  }
}

function damagedListingError(label: string): CommandFailedError {
  const message = `the listing of ${label} is damaged: let the build leave no process that changes its files`;
  return new CommandFailedError(escapeControls(message));
}

function refuse(message: string): never {
  throw new CommandFailedError(escapeControls(message));
}
