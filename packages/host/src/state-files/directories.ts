import { constants } from 'node:fs';
import { access, mkdir } from 'node:fs/promises';
import { MusterError, errorCodeOrText, fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import type { Config } from '../config/config-model.ts';

/** A directory that musterd needs cannot be created or written. */
class DirectoryError extends MusterError {
  readonly code = 'directory';
}

/**
 * Creates the state and runtime directories if they are missing. Only the owner may enter the state
 * directory. The runtime directory is open to all users, and its files have their own modes.
 * @throws {DirectoryError}
 */
export async function prepareDirectories(
  config: Pick<Config, 'state' | 'runtime' | 'agent'>,
): Promise<void> {
  const hint = config.agent.manager === 'system' ? '; run musterd as root, or with --user' : '';
  await prepare(config.state, 0o700, 'state', hint);
  await prepare(config.runtime, 0o755, 'runtime', hint);
}

async function prepare(path: string, mode: number, name: string, hint: string): Promise<void> {
  try {
    await mkdir(path, { recursive: true, mode });
    await access(path, constants.R_OK | constants.X_OK);
    // The kernel remounts a damaged file system read-only. musterd must still run to stop units.
    await access(path, constants.W_OK).catch(fallbackOnErrorCodes(['EROFS'], undefined));
  } catch (error) {
    const sentence = `cannot use ${path} as ${name} directory (${errorCodeOrText(error)})${hint}`;
    throw new DirectoryError(sentence, { cause: error });
  }
}
