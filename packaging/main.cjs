// The entry point of /usr/lib/muster/muster. It is musterd if it is called by that name, and
// musterctl otherwise. In the single executable the programs are assets, so that neither has to load
// the other. In the package of `musterctl setup` they are files beside this script.
const { basename } = require('node:path');
const { getRawAsset, isSea } = require('node:sea');
const { Script } = require('node:vm');

const name = basename(process.argv[1]);
const program = name === 'musterd' ? 'musterd' : 'musterctl';
// Without this, ps and the journal call the process MainThread.
process.title = name;

// musterd works in short bursts, in which compiling costs more CPU time and memory than it saves.
// With these options V8 compiles only code that runs very often. NODE_OPTIONS does not accept them.
// V8 reports an unknown one on standard error, which the test of the .deb checks.
if (program === 'musterd') {
  const { setFlagsFromString } = require('node:v8');
  setFlagsFromString('--no-sparkplug');
  setFlagsFromString('--invocation-count-for-maglev=10000');
  setFlagsFromString('--invocation-count-for-maglev-osr=2000');
  setFlagsFromString('--invocation-count-for-turbofan=30000');
}

function readSource() {
  const asset = Buffer.from(getRawAsset(program));
  if (program !== 'musterd') return asset;
  // The memory of one large chunk goes back to the system, unlike that of many small ones.
  return require('node:zlib').brotliDecompressSync(asset, { chunkSize: 64 << 20 });
}

if (isSea()) {
  const cache = Buffer.from(getRawAsset(`${program}.cache`));
  new Script(readSource().toString('latin1'), {
    filename: `${program}.cjs`,
  }).runInThisContext()(require, cache);
} else require(`./${program}.cjs`);
