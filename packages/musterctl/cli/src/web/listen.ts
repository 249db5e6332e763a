import { once } from 'node:events';
import { existsSync, lstatSync, unlinkSync } from 'node:fs';
import { connect } from 'node:net';
import type { Server } from 'node:net';
import { dirname } from 'node:path';
import { errorCodeOf } from '@muster/core/runtime/errors';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { CommandFailedError } from '@muster/cli-base/args/errors';

/** Listens on 127.0.0.1, and returns the bound port. Port 0 picks any free one. */
export async function listenOnPort(server: Server, port: number): Promise<number> {
  try {
    await once(server.listen(port, '127.0.0.1'), 'listening');
  } catch (cause) {
    throw new CommandFailedError(
      `cannot listen on 127.0.0.1:${port}: ${reasonOf(cause)}; choose another --port`,
      { cause },
    );
  }
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : port;
}

/** Listens on a unix socket that only this process's user and group can connect to. */
export async function listenOnSocket(server: Server, path: string): Promise<void> {
  const mask = process.umask(0o117);
  try {
    if (await isAbandoned(path)) unlinkSync(path);
    await once(server.listen(path), 'listening');
  } catch (cause) {
    const why = existsSync(dirname(path)) ? reasonOf(cause) : 'its directory does not exist';
    throw new CommandFailedError(`cannot listen on unix:${path}: ${why}`, { cause });
  } finally {
    process.umask(mask);
  }
}

/** Whether this is a socket that a killed process has left behind. */
async function isAbandoned(path: string): Promise<boolean> {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) return false;
  const probe = connect(path);
  try {
    await once(probe, 'connect');
    return false;
  } catch (error) {
    return errorCodeOf(error) === 'ECONNREFUSED';
  } finally {
    probe.destroy();
  }
}

function reasonOf(error: unknown): string {
  return errorCodeOf(error) === 'EADDRINUSE' ? 'it is in use' : describeFsError(error).text;
}
