// V8's compiled code for the chunks of musterctl, see split-bundle.mjs. Only a build writes it,
// and musterctl works the same without it.
//
// The first 4096 bytes are JSON: a key, and the offsets between the chunks' data, which follow.
import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import { Script } from 'node:vm';

/** A longer chunk is mostly a string, such as a packed library, which the cache would only repeat. */
const maxCachedLength = 50_000;

/** A chunk that contains this comment is left out of the cache. */
export const uncachedMark = '/*uncached*/';

/** Returns the cache for the text of a program. It fits only the Node.js that runs this. */
export function createCodeCache(program) {
  const [, buildId] = program.match(/^const buildId = '(\w+)';$/m);
  // V8 would otherwise compile a function at its first call. The cache records the flags, so they
  // have to be the usual ones again when it is made.
  const tag = cachedDataVersionTag();
  setFlagsFromString('--no-lazy');
  const scripts = [...program.matchAll(/^\[(\d+),\(\)=>\{((?:\n\/\/.*)+\n)\}\],$/gm)].map(
    ([, line, text]) => {
      const options = { filename: 'musterctl.cjs', lineOffset: Number(line) };
      const script = new Script(text.replaceAll('\n//', '\n'), options);
      return text.length > maxCachedLength || text.includes(uncachedMark) ? null : script;
    },
  );
  setFlagsFromString('--lazy');
  if (cachedDataVersionTag() !== tag)
    throw new Error(`Node.js ${process.version} would reject the code cache: a flag stays changed`);
  if (scripts.length !== program.match(/^\}\],$/gm)?.length)
    throw new Error('the chunks of musterctl are not in the form that the code cache expects');
  const parts = scripts.map((script) => script?.createCachedData() ?? Buffer.alloc(0));
  const offsets = [4096];
  for (const { length } of parts) offsets.push(offsets.at(-1) + length);
  const head = JSON.stringify({ key: `${buildId} ${process.version} ${process.arch}`, offsets });
  if (head.length > offsets[0]) throw new Error('the code cache has too many chunks');
  return Buffer.concat([Buffer.from(head.padEnd(offsets[0])), ...parts]);
}

/**
 * The text of this function becomes part of the program. It returns a function from the number of a
 * chunk to its data, or null if no cache fits. V8 itself compares only the length of the source.
 * @param embedded - the cache of the single executable; undefined: it is a file beside the program
 */
export function openCodeCache(buildId, embedded) {
  const openFile = () => {
    const fs = require('node:fs');
    const { O_NOFOLLOW, O_NONBLOCK } = fs.constants;
    const fd = fs.openSync(`${__filename}.cache`, O_NOFOLLOW | O_NONBLOCK);
    const [cache, program] = [fs.fstatSync(fd), fs.statSync(__filename)];
    // A cache is code. Nobody may be able to write it who cannot write the program.
    const hasSameOwner = cache.uid === program.uid && cache.gid === program.gid;
    if (!hasSameOwner || (cache.mode & ~program.mode & 0o022) !== 0) return null;
    const subarray = (from, to) => {
      const bytes = Buffer.allocUnsafeSlow(to - from);
      return fs.readSync(fd, bytes, 0, bytes.length, from) === bytes.length ? bytes : undefined;
    };
    return { length: cache.size, subarray };
  };
  try {
    const cache = embedded ?? openFile();
    if (cache === null) return null;
    const { key, offsets } = JSON.parse(cache.subarray(0, 4096));
    if (key !== `${buildId} ${process.version} ${process.arch}`) return null;
    if (offsets.at(-1) !== cache.length) return null;
    return (number) => {
      const [from, to] = [offsets[number], offsets[number + 1]];
      return from < to ? cache.subarray(from, to) : undefined;
    };
  } catch {
    // It is missing or unreadable.
    return null;
  }
}
