import { stat } from 'node:fs/promises';
import { runProgram } from '@muster/systemd/programs/run-program';

/** The directories in which systemd looks for a program, in its order. */
const directories = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin'];
/** The maximum backoff after `haproxy -v` has failed, counted in skipped calls of the reader. */
const maxPause = 120;

/**
 * Returns a function that reads the installed version of HAProxy, and never rejects. It runs
 * `haproxy -v` only when the binary has changed. While a new binary fails, as during an upgrade,
 * the previous version is returned.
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

export const readHaproxyVersion = haproxyVersionReader(directories);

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
