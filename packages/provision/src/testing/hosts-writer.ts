import { HostsFile } from '../names/hosts-file.ts';
import { updateHostsFiles } from '../names/write-names.ts';

/**
 * A program for tests: `PATH COUNT` writes that many lines to a hosts file and prints the problem, if
 * any. With several counts it writes them in turns until it is killed, and prints an empty line before
 * each write.
 */
async function main(path: string, counts: readonly number[]): Promise<void> {
  const file = new HostsFile(path);
  do {
    for (const length of counts) {
      if (counts.length > 1) console.log();
      const lines = Array.from({ length }, (_, i) => `fd00::${i} of-${length}.muster`);
      const problem = await updateHostsFiles({ file, run: null }, lines);
      if (problem !== null) console.log(problem);
    }
  } while (counts.length > 1);
  await file.release();
}

void main(process.argv[2] ?? '', process.argv.slice(3).map(Number));
