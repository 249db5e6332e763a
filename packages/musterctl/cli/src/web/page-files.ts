import { brotliDecompressSync, gzipSync } from 'node:zlib';
import { CommandFailedError } from '@muster/cli-base/args/errors';

/** Set by the build: the result of `buildPage` in scripts/build/build-page.mjs. */
declare const MUSTER_PAGE: string | undefined;

export interface WebAsset {
  readonly type: string;
  readonly text: string;
  readonly gzipped: Buffer;
}

/** Returns the files of the page by the path of their URL. */
export function webAssets(): ReadonlyMap<string, WebAsset> {
  if (typeof MUSTER_PAGE === 'undefined') {
    throw new CommandFailedError('this musterctl was built without the page; use npm run build');
  }
  const files: { path: string; type: string; text: string }[] = JSON.parse(
    brotliDecompressSync(Buffer.from(MUSTER_PAGE, 'base64')).toString(),
  );
  return new Map(
    files.map(({ path, type, text }) => [path, { type, text, gzipped: gzipSync(text) }]),
  );
}
