import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';

export interface WebProcess {
  /** The first line that it has printed. */
  readonly link: string;
  /** Presses Enter, and returns the new link. */
  readonly nextLink: () => Promise<string>;
  /** Presses Ctrl-C, or sends another signal. @returns the exit status */
  readonly stop: (signal?: NodeJS.Signals) => Promise<number | null>;
}

/** Starts the built `musterctl web`. @throws with its exit status and message, if it ends */
export async function startWeb(
  endpoint: string,
  args: readonly string[] = [],
  env: NodeJS.ProcessEnv = {},
): Promise<WebProcess> {
  const child = spawn(
    process.execPath,
    ['dist/musterctl.cjs', 'web', '--endpoint', endpoint, ...args],
    { env: { PATH: process.env['PATH'], ...env } },
  );
  const ended = once(child, 'close').then(() => child.exitCode);
  const errors = text(child.stderr);
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string> => {
    const line = await lines.next();
    if (line.done) throw new Error(`status ${await ended}: ${await errors}`);
    return line.value;
  };
  return {
    link: await nextLine(),
    nextLink: () => {
      child.stdin.write('\n');
      return nextLine();
    },
    stop: (signal = 'SIGINT') => {
      child.kill(signal);
      return ended;
    },
  };
}
