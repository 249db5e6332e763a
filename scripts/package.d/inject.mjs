// inject.mjs NODE ARCH DIST OUTPUT: writes a copy of NODE, a Node.js for ARCH, that contains the
// programs in DIST. This script has to be run by the same version of Node.js.
import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { brotliCompressSync } from 'node:zlib';
import { createCodeCache } from '../build/code-cache.mjs';

const [executable, arch, dist, output] = process.argv.slice(2);

// Paths become part of the executable, so they are relative.
process.chdir(dist);
copyFileSync(path.join(import.meta.dirname, '../../packaging/main.cjs'), 'main.cjs');

const assets = {};
function addAsset(name, content) {
  writeFileSync(name, content);
  assets[name] = name;
}

/**
 * V8 keeps the source in memory, and a single other character doubles its size. esbuild leaves such
 * characters only in regular expressions, comments and tagged templates.
 */
function toAscii(code) {
  if (/\.raw`[^`]*\P{ASCII}/u.test(code)) throw new Error('String.raw may contain only ASCII');
  const escape = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return code.replace(/[\u0080-\uffff]/g, escape);
}

for (const program of ['musterctl', 'musterd']) {
  const body = readFileSync(`${program}.cjs`, 'utf8').replace(/^#!.*/, '');
  const source = `(function (require, codeCache) {${toAscii(body)}\n})`;
  // Unpacking takes some milliseconds, which only musterd can spare.
  addAsset(program, program === 'musterd' ? brotliCompressSync(source) : source);
  // A code cache fits only the architecture that made it. musterd starts too rarely to need one.
  const isCached = program === 'musterctl' && arch === process.arch;
  addAsset(`${program}.cache`, isCached ? createCodeCache(source) : '');
}

const config = {
  main: 'main.cjs',
  executable,
  output,
  disableExperimentalSEAWarning: true,
  assets,
};
writeFileSync('sea.json', JSON.stringify(config));
execFileSync(process.execPath, ['--build-sea', 'sea.json']);
