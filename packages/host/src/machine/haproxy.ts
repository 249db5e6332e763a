import { stat } from 'node:fs/promises';
import { runProgram } from '@muster/systemd';

/** The directories in which systemd looks for a program, in its order. */
const directories = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin'];
/** The most calls that pass before a program that did not answer is run again. */
const maxPause = 120;

/**
 * Returns a function that returns `Machine.haproxy`, and never rejects. It runs the program only when
 * its file has changed. While a new file does not answer, as during an upgrade, the last version counts.
 */
export function haproxyVersionReader(
  searched: readonly string[],
): () => Promise<string | undefined> {
  let version: string | undefined;
  let file = { stamp: '', failures: 0, pause: 0 };
  return async () => {
    const found = await findProgram(searched);
    if (found === null) return undefined;
    if (found.stamp !== file.stamp) file = { stamp: found.stamp, failures: 0, pause: 0 };
    if (file.pause-- > 0) return version;
    const answer = await askVersion(found.path);
    file.pause = answer === undefined ? Math.min(maxPause, 2 ** file.failures++ - 1) : Infinity;
    version = answer ?? version;
    return version;
  };
}

export const readHaproxy = haproxyVersionReader(directories);

async function findProgram(
  searched: readonly string[],
): Promise<{ path: string; stamp: string } | null> {
  for (const path of searched.map((directory) => `${directory}/haproxy`)) {
    const file = await stat(path).catch(() => null);
    if (file !== null) return { path, stamp: `${path} ${file.size} ${file.ctimeMs}` };
  }
  return null;
}

async function askVersion(path: string): Promise<string | undefined> {
  const { stdout } = await runProgram([path, '-v'], { env: {}, timeoutMs: 5_000 });
  return /^HA-?Proxy version (\d{1,4}(?:\.\d{1,4}){1,2})/.exec(stdout)?.[1];
}
