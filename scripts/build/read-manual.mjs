// Reads the pages that `musterctl help` shows, for scripts/build/bundle.mjs.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';

const root = path.resolve(import.meta.dirname, '../..');

/**
 * Returns two texts. `titles` is a JSON list with the `path` and `title` of each page. `packed` is
 * a compressed JSON list with `path`, `title` and `text`, in base64.
 */
export function readManual() {
  const pages = readdirSync(path.join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .map((name) => `docs/${name.replaceAll(path.sep, '/')}`)
    .filter((file) => file.endsWith('.md') && !file.startsWith('docs/internals/'))
    .sort()
    .concat('CHANGELOG.md', 'SECURITY.md')
    .map((file) => {
      const text = readFileSync(path.join(root, file), 'utf8').replaceAll('\r\n', '\n');
      const [, title] = /^# (.*)/m.exec(text) ?? [];
      if (title === undefined) throw new Error(`${file} has no title`);
      return { path: file, title, text };
    });
  // The highest quality would add seconds to each build.
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9 };
  return {
    titles: JSON.stringify(pages, ['path', 'title']),
    packed: brotliCompressSync(JSON.stringify(pages), { params }).toString('base64'),
  };
}
