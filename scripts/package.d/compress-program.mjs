// compress-program.mjs FILE: replaces a bundle with a script that unpacks and runs it, as the single
// executable does with musterd. npm knows only gzip, and Brotli's result is a fifth smaller.
import { readFileSync, writeFileSync } from 'node:fs';
import { brotliCompressSync } from 'node:zlib';

const [file] = process.argv.slice(2);
// The first line stays as an empty one, so that the source map still fits.
const source = readFileSync(file, 'utf8').replace(/^#!.*/, '');

// The memory of one large chunk goes back to the system, unlike that of many small ones.
const script = `#!/usr/bin/env node
// The program is compressed with Brotli. "npm run build" in muster's source creates it as text.
const unpack = (text) =>
  require('node:zlib').brotliDecompressSync(Buffer.from(text, 'base64'), { chunkSize: 64 << 20 });
require('node:vm').compileFunction(
  unpack('${brotliCompressSync(source).toString('base64')}').toString(),
  ['exports', 'require', 'module', '__filename', '__dirname'],
  { filename: __filename },
)(exports, require, module, __filename, __dirname);
`;
writeFileSync(file, script);
