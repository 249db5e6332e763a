import { execFile, spawn } from 'node:child_process';
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';

/** The prompt of the shells in tests. */
export const prompt = 'what now> ';

/** The line that the programs in tests print after their arguments. */
export const mark = 'that was all';

interface Place {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Defines a function for bash and zsh that replaces a program. It prints its arguments, but passes
 * calls for completion to the real program.
 */
export function argumentPrinter(name: string, program: string): string {
  return `${name}() {
  if [[ $1 == __complete ]]; then '${process.execPath}' '${program}' "$@"; else printf '<%s>' "$@"; echo '${mark}'; fi
}
`;
}

/** Runs a command without blocking this process, which has to serve the API meanwhile. */
export function runShell(
  [file = '', ...args]: readonly string[],
  place: Place,
): Promise<{ out: string; err: string }> {
  return new Promise((resolve) => {
    execFile(file, args, { ...place, timeout: 20_000 }, (_, out, err) => resolve({ out, err }));
  });
}

export function linesOf(text: string): string[] {
  return text.split('\n').filter((line) => line !== '');
}

interface TypedShell {
  /** Types a line, which may contain tabs, and Enter. @returns the arguments of the program */
  readonly type: (keys: string) => Promise<string[]>;
  /** Returns everything that the terminal has shown. */
  readonly shown: () => string;
}

const open: ChildProcessWithoutNullStreams[] = [];

export async function closeShells(): Promise<void> {
  await Promise.all(open.splice(0).map(hangUp));
}

/**
 * Starts a shell on a pseudo-terminal. The command has to set `prompt` as prompt, and replace the
 * programs with `argumentPrinter`. Call `closeShells` after the test.
 */
export async function openShell(command: string, place: Place): Promise<TypedShell> {
  const child = spawn('script', ['-qfec', command, '/dev/null'], { ...place, stdio: 'pipe' });
  open.push(child);
  let shown = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (shown += text));
  const wait = async (text: string, from: number): Promise<void> => {
    while (!shown.includes(text, from)) {
      await once(child.stdout, 'data', { signal: AbortSignal.timeout(15_000) }).catch(() => {
        throw new Error(`waited for "${text}"; the terminal shows:\n${shown}`);
      });
    }
  };
  await wait(prompt, 0);
  const type = async (keys: string): Promise<string[]> => {
    const from = shown.length;
    child.stdin.write(`${keys}\r`);
    await wait(mark, from);
    const said = shown.slice(from, shown.indexOf(mark, from));
    const words = said.slice(said.lastIndexOf('\n')).matchAll(/<([^<>]*)>/g);
    return [...words].map(([, word = '']) => word);
  };
  return { type, shown: () => shown };
}

async function hangUp(child: ChildProcessWithoutNullStreams): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, 'exit');
  child.kill();
  await ended;
}
