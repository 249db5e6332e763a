// Builds the page of `musterctl web`, for scripts/build/bundle.mjs.
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { brotliCompressSync } from 'node:zlib';
import { build } from 'esbuild';

const source = path.resolve(import.meta.dirname, '../../packages/musterctl/web/src');
const types = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};

/**
 * Returns all files of the page as one short string, which other verbs never unpack, and the paths
 * of their sources.
 */
export async function buildPage() {
  const { outputFiles, metafile } = await build({
    entryPoints: ['page.tsx', 'static/page.css'].map((file) => path.join(source, file)),
    entryNames: '[name]',
    outdir: source,
    write: false,
    bundle: true,
    minify: true,
    metafile: true,
    format: 'esm',
    target: 'es2023',
  });
  const copied = ['index.html', 'well.svg', 'wrong.svg'].map((name) => {
    return { path: name, text: readFileSync(path.join(source, 'static', name), 'utf8') };
  });
  const files = [...outputFiles, ...copied].map(({ path: file, text }) => ({
    path: file === 'index.html' ? '/' : `/${path.basename(file)}`,
    type: types[path.extname(file)],
    text,
  }));
  return {
    packed: brotliCompressSync(JSON.stringify(files)).toString('base64'),
    inputs: Object.keys(metafile.inputs),
  };
}
