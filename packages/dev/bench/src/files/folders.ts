import { createHash, randomFillSync } from 'node:crypto';
import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';

const meanFileBytes = 5_650;
const filesPerFolder = 7.5;

/** Returns muster's own sources. gzip shrinks them about as much as it does npm packages. */
function programText(): Buffer {
  const paths = ['core', 'agent', 'api', 'musterctl/cli', 'scheduler'].flatMap((name) =>
    readdirSync(`packages/${name}/src`, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.ts'))
      .map((path) => `packages/${name}/src/${path}`),
  );
  return Buffer.concat(paths.sort().map((path) => readFileSync(path)));
}

/**
 * Writes a folder like `node_modules`: most files are small, a few are large, and no two are equal.
 * @returns the sum of their sizes
 */
export function writePackages(top: string, files: number): number {
  const text = programText();
  let bytes = 0;
  for (let i = 0; i < files; i += 1) {
    const random = createHash('sha256').update(String(i)).digest();
    const uniform = (at: number): number => (random.readUInt32BE(at) + 0.5) / 2 ** 32;
    // The sizes are log-normal, so the median is about a third of the mean.
    const normal = Math.sqrt(-2 * Math.log(uniform(0))) * Math.cos(2 * Math.PI * uniform(4));
    const size = Math.min(Math.round(meanFileBytes * Math.exp(1.5 * normal - 1.125)), text.length);
    const start = Math.floor(uniform(8) * (text.length - size));
    const content = Buffer.concat([Buffer.from(`// ${i}\n`), text.subarray(start, start + size)]);
    const number = Math.floor(i / filesPerFolder);
    const part = number % 8 === 0 ? '' : `/part-${number % 8}`;
    const folder = `${top}/node_modules/package-${Math.floor(number / 8)}${part}`;
    mkdirSync(folder, { recursive: true });
    writeFileSync(`${folder}/module-${i}.js`, content);
    bytes += content.length;
  }
  return bytes;
}

/** Writes a file in which text and random bytes take turns, so that gzip leaves about half of it. */
export function writeImage(path: string, mebibytes: number): void {
  const block = Buffer.alloc(1024 ** 2, programText());
  for (let i = 0; i < mebibytes; i += 1) {
    appendFileSync(path, randomFillSync(block, 0, block.length / 3));
  }
}
