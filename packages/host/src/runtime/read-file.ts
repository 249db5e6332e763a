import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';

const maxMebibytes = 16;

/**
 * Reads at most 16 MiB, because a configured path may name an endless device such as /dev/zero.
 * @throws an error of node:fs, or one whose code says that the file is too large
 */
export async function readFileWithSizeLimit(path: string): Promise<Buffer> {
  const maxBytes = maxMebibytes * 1024 ** 2;
  // `end` is inclusive, so one extra byte is read, which reveals a file that is too large.
  const bytes = await buffer(createReadStream(path, { end: maxBytes }));
  if (bytes.length <= maxBytes) return bytes;
  const code = `larger than ${maxMebibytes} MiB`;
  throw Object.assign(new Error(`${path} is ${code}`), { code });
}
