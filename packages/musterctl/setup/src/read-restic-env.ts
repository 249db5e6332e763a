import { homedir } from 'node:os';
import { dirname, resolve } from 'node:path';
import {
  assertBackupStorageVariables,
  formatResticEnv,
  parseResticEnv,
  resticLocationOf,
} from '@muster/core/data/restic-env';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { UsageError } from '@muster/cli-base/args/errors';
import { readSecret } from '@muster/cli-base/args/read-secret';

export interface ResticEnv {
  /** Quoted assignments that refer to no file of this computer. They contain secrets. */
  readonly text: string;
  /** The repository, without any password. */
  readonly location: string;
  /** The Debian packages that a machine needs to reach the storage. */
  readonly packages: readonly string[];
}

/** Each of these values may be in a file of its own, which `NAME_FILE=` names. */
const mayBeInFiles = ['RESTIC_REPOSITORY', 'RESTIC_PASSWORD', 'SFTP_KEY'];

/**
 * Reads and checks the file that describes the cluster's backup storage.
 * @param file - `-` is standard input
 * @throws {UsageError}
 */
export async function readResticEnv(file: string): Promise<ResticEnv> {
  try {
    const content = await readSecret('the backup storage', file);
    const variables = { ...parseResticEnv(decodeLeniently(content)) };
    for (const name of mayBeInFiles) {
      const path = variables[`${name}_FILE`]?.replace(/^~(?=\/)/, homedir);
      if (path === undefined) continue;
      variables[name] = (await readSecret(name, resolve(dirname(file), path))).toString().trim();
      delete variables[`${name}_FILE`];
    }
    assertBackupStorageVariables(variables);
    const location = resticLocationOf(variables);
    const packages = ['restic'];
    if (location.startsWith('sftp:')) packages.push('openssh-client');
    else packages.push('ca-certificates');
    if (location.startsWith('rclone:')) packages.push('rclone');
    return { text: formatResticEnv(variables), location, packages };
  } catch (error) {
    if (!(error instanceof InvalidInputError)) throw error;
    throw new UsageError(`${file === '-' ? 'standard input' : file}: ${error.message}`);
  }
}
