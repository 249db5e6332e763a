import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';

const maxMebibytes = 16;

/**
 * Reads a file that the operator has named, which may also be a device that never ends.
 * @throws an error of node:fs, or one whose code says that the file is too large
 */
export async function readLimited(path: string): Promise<Buffer> {
  const maxBytes = maxMebibytes * 1024 ** 2;
  // The byte at `end` is read as well.
  const bytes = await buffer(createReadStream(path, { end: maxBytes }));
  if (bytes.length <= maxBytes) return bytes;
  const code = `larger than ${maxMebibytes} MiB`;
  throw Object.assign(new Error(`${path} is ${code}`), { code });
}
