import { closeSync, existsSync, ftruncateSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { MusterError, errorCodeOf, errorCodeOrText, succeeds } from '@muster/core/runtime/errors';
import { runProgram } from '@muster/systemd/programs/run-program';

/** Another musterd uses the same directory. */
export class AlreadyRunningError extends MusterError {
  readonly code = 'already-running';
}

/** The attempt to lock the directory has failed for another reason than an existing lock. */
class InstanceLockError extends MusterError {
  readonly code = 'instance-lock';
}

export interface InstanceLock {
  release(): void;
}

/**
 * Locks the file `musterd.lock` in an existing directory until this process ends.
 * The kernel releases a flock(2) lock with the process, so a crash leaves no stale lock. Node has
 * no flock(), so flock(1) of util-linux locks an open file that it shares with this process.
 * @throws {AlreadyRunningError}
 * @throws {InstanceLockError}
 */
export async function acquireInstanceLock(directory: string): Promise<InstanceLock> {
  const path = join(directory, 'musterd.lock');
  const descriptor = openLockFile(path);
  await lock(descriptor, path).catch((error: unknown) => {
    closeSync(descriptor);
    throw error;
  });
  // The disk may be full or read-only. The pid only improves a second musterd's error message.
  succeeds(() => {
    ftruncateSync(descriptor);
    writeSync(descriptor, `${process.pid}\n`, 0);
  });
  return { release: () => closeSync(descriptor) };
}

function openLockFile(path: string): number {
  try {
    // Append mode does not truncate the file, which may contain the pid of the lock's owner.
    return openSync(path, 'a+', 0o600);
  } catch (error) {
    if (errorCodeOf(error) === 'EROFS' && existsSync(path)) return openSync(path, 'r');
    const sentence = `cannot open the lock file ${path} (${errorCodeOrText(error)})`;
    throw new InstanceLockError(sentence, { cause: error });
  }
}

async function lock(descriptor: number, path: string): Promise<void> {
  const options = { sharedFd: descriptor, timeoutMs: 600_000 };
  const flock = await runProgram(['flock', '--nonblock', '3'], options);
  const { status, errorCode: code, errorText } = flock;
  if (status === 0) return;
  if (code !== null)
    throw new InstanceLockError(`cannot run flock (${code}), which is part of util-linux`);
  if (status !== 1) throw new InstanceLockError(`cannot lock ${path}: ${errorText.trim()}`);
  const holder = readFileSync(path, 'utf8').trim();
  const who = holder === '' ? 'another musterd' : `another musterd (pid ${holder})`;
  throw new AlreadyRunningError(`${who} is running and has locked ${path}`);
}
