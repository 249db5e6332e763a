import { execFileSync, spawn } from 'node:child_process';
import { hideCredentials } from '@muster/core/text/hide-credentials';
import { escapeControls } from '@muster/core/text/printable';
import { formatBytes } from '@muster/core/text/quantities';
import { CommandFailedError } from '@muster/cli-base/args/errors';

/** A timeout is needed, because a hanging git would keep the timer from starting the next sync. */
export const defaultTimeoutSeconds = 300;
const maxOutputBytes = 256 * 1024 ** 2;
/** Limits git's buffered output. The file list of a commit reaches it at a million files. */
const maxStdoutTextBytes = 128 * 1024 ** 2;
const keptErrorLength = 64 * 1024;
const tooLate = 'it took too long; --timeout gives it more time';
export const installGitCommand = 'musterctl setup HOST... --install git';
/** Variables that git sets for hooks. They are removed, or git would use the hook's repository. */
const localVariables =
  /^GIT_(?:DIR|WORK_TREE|INDEX_FILE|COMMON_DIR|NAMESPACE|SHALLOW_FILE|QUARANTINE_PATH|\w*OBJECT_DIRECTOR\w+)$/;

interface RunOptions {
  /** Further environment variables. */
  readonly env?: NodeJS.ProcessEnv;
  readonly input?: string;
  /** Replaces the default time limit, but not the one that the user has chosen. */
  readonly timeoutSeconds?: number;
  /** Receives the output instead of it being returned. If this throws, git is killed. */
  readonly write?: (piece: Buffer) => void;
}

export interface GitLogin {
  /** It is removed from messages, in case the server quotes it. */
  readonly secret: string;
  readonly settings: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/**
 * Runs the installed git, with the user's settings, on a private bare repository. Nothing is
 * checked out, so that no hook, filter or submodule of the remote repository can run.
 */
export class Git {
  readonly directory: string;
  readonly #login: GitLogin | undefined;
  readonly #options: readonly string[];
  readonly #signal: AbortSignal;
  readonly #timeoutSeconds: number | undefined;
  readonly #env = {
    ...Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !localVariables.test(name)),
    ),
    GIT_TERMINAL_PROMPT: '0',
    GCM_INTERACTIVE: 'never',
    SSH_ASKPASS: '',
    SSH_ASKPASS_REQUIRE: 'never',
  };

  /**
   * @param signal - kills git and its child processes when it aborts
   * @param timeoutSeconds - the limit for each call, since a long build may lie between two of them
   */
  constructor(directory: string, signal: AbortSignal, timeoutSeconds?: number, login?: GitLogin) {
    const settings = ['core.hooksPath=/dev/null', 'gc.auto=0', 'maintenance.auto=false'];
    settings.push(...(login?.settings ?? []));
    this.directory = directory;
    this.#login = login;
    this.#options = [`--git-dir=${directory}`, ...settings.flatMap((each) => ['-c', each])];
    this.#signal = signal;
    this.#timeoutSeconds = timeoutSeconds;
  }

  /**
   * @param failure - the beginning of the error's message; git's reason follows it
   * @throws {CommandFailedError}
   */
  run(args: readonly string[], failure: string, options: RunOptions = {}): Promise<string> {
    const { env, input, write } = options;
    const seconds = this.#timeoutSeconds ?? options.timeoutSeconds ?? defaultTimeoutSeconds;
    const errorOf = (reason: string): Error => {
      const text = reason === '' ? failure : `${failure}: ${reason}`;
      return new CommandFailedError(escapeControls(hideCredentials(text)));
    };
    if (this.#signal.aborted) return Promise.reject(errorOf(tooLate));
    return new Promise((resolve, reject) => {
      // `detached` starts a new session, so that ssh has no terminal to prompt for a password.
      const child = spawn('git', [...this.#options, ...args], {
        env: { ...this.#env, ...this.#login?.env, ...env },
        detached: true,
        stdio: 'pipe',
      });
      // Write errors are ignored. If git exits early, its exit status says why.
      child.stdin.on('error', () => {}).end(input);
      let [out, err] = ['', ''];
      const end = (): void => {
        if (child.pid !== undefined && child.exitCode === null && child.signalCode === null)
          process.kill(-child.pid, 'SIGKILL');
        child.stdout.destroy();
        child.stderr.destroy();
      };
      if (write === undefined) {
        child.stdout.setEncoding('utf8').on('data', (text: string) => {
          out += text;
          if (out.length > maxStdoutTextBytes) end();
        });
      } else {
        child.stdout.on('data', (piece: Buffer) => {
          try {
            write(piece);
          } catch (error) {
            reject(error);
            end();
          }
        });
      }
      child.stderr.setEncoding('utf8').on('data', (text: string) => {
        err = (err + text).slice(-keptErrorLength);
      });
      const limit = AbortSignal.timeout(Math.ceil(seconds * 1000));
      const signals = [this.#signal, limit];
      for (const signal of signals) signal.addEventListener('abort', end);
      child.on('error', (cause) => {
        const message = `git cannot be run (${cause.message}): to install it on the servers, run "${installGitCommand}"`;
        reject(new CommandFailedError(message, { cause }));
      });
      child.on('close', (status) => {
        for (const signal of signals) signal.removeEventListener('abort', end);
        const isAborted = signals.some(({ aborted }) => aborted);
        const isTooLong = out.length > maxStdoutTextBytes;
        if (status === 0 && !isAborted && !isTooLong) return resolve(out);
        let reason = explain(err, this.#login);
        if (isAborted) reason = tooLate;
        if (isTooLong) reason = `git's answer is larger than ${formatBytes(maxStdoutTextBytes)}`;
        reject(errorOf(reason));
      });
    });
  }

  /** Reads the contents of files, by their ids, with one process. */
  blobs(ids: ReadonlySet<string>): Map<string, Buffer> {
    const input = `${[...ids].join('\n')}\n`;
    const out = execFileSync('git', [...this.#options, 'cat-file', '--batch'], {
      env: this.#env,
      input,
      maxBuffer: maxOutputBytes,
      stdio: 'pipe',
    });
    const blobs = new Map<string, Buffer>();
    for (let at = 0; at < out.length;) {
      const start = out.indexOf('\n', at) + 1;
      const [id = '', type, size] = out.toString('latin1', at, start - 1).split(' ');
      if (type !== 'blob') throw new Error(`git does not have the file ${id}`);
      blobs.set(id, out.subarray(start, start + Number(size)));
      at = start + Number(size) + 1;
    }
    return blobs;
  }
}

/** Returns git's reason, with a remedy if the login has failed. git has no codes for these cases. */
function explain(errors: string, login: GitLogin | undefined): string {
  const reason = reasonIn(login ? errors.replaceAll(login.secret, '[token]') : errors);
  const withRemedy = (remedy: string): string => `${reason.replace(/\.$/, '')}. ${remedy}`;
  if (/Permission denied \(publickey/.test(reason))
    return withRemedy(
      'Add the public key to the repository as a deploy key. On GitHub, the organization must allow these under Settings, Member privileges, Deploy keys. Otherwise use https and a token',
    );
  if (login === undefined)
    return /could not read Username/.test(reason)
      ? withRemedy('A private repository needs "new sync --token", or "sync --token-file"')
      : reason;
  if (/returned error: 30\d/.test(reason))
    return withRemedy(
      'A token follows no redirect: use the URL that the host shows for cloning, which may end in .git',
    );
  return /Authentication failed|returned error: 40[13]/.test(reason)
    ? withRemedy('The token may have expired, lack the right to read, or need --token-user')
    : reason;
}

/**
 * Extracts the failure reason from git's stderr: the first line marked as an error, or else the
 * last meaningful line. The general advice that git adds after an ssh failure is dropped.
 */
function reasonIn(errors: string): string {
  const [specific = ''] = errors.split('fatal: Could not read from remote repository');
  const own = linesWithWords(specific);
  const lines = own.length > 0 ? own : linesWithWords(errors);
  return lines.find((line) => /^(?:remote: +)?(?:fatal|error):/i.test(line)) ?? lines.at(-1) ?? '';
}

/** Returns the lines with letters or digits, dropping GitLab's blank lines and rulers. */
function linesWithWords(text: string): string[] {
  const lines = text.split('\n').map((line) => line.trim());
  return lines.filter((line) => /[\p{L}\p{N}]/u.test(line.replace(/^remote:/, '')));
}
