import { constants, existsSync, readFileSync, realpathSync } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pathBelow } from '@muster/core/files/paths';
import type { BundleMountHost } from '@muster/core/interfaces/bundle-store';
import { errorCodeOf } from '@muster/core/runtime/errors';
import { markAdapted } from '../files/generated-text.ts';
import { defaultUnitDirectory, pathSpecifierValues } from '../files/locations.ts';
import type { ManagerContext } from '../files/locations.ts';
import { replaceFile } from '../files/replace-file.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';
import { unlessMissing } from '../programs/system-errors.ts';

interface UnitHostOptions extends ManagerContext {
  /** musterd's state and runtime directories. */
  readonly ownDirectories: readonly string[];
  /** The hosts file for units with their own root. Once it exists, musterd keeps it current. */
  readonly hostsFile: string;
  /** Returns the path of the file that currently has the cluster's names, or null. */
  readonly namesFile: () => string | null;
}

/**
 * Creates the `BundleMountHost` through which units with `Files=` inspect this machine. It is lazy.
 */
export function createBundleMountHost(options: UnitHostOptions): BundleMountHost {
  const { manager, env, ownDirectories, hostsFile, namesFile } = options;
  return {
    isUserManager: manager === 'user',
    get specifiers() {
      return pathSpecifierValues(options);
    },
    ownDirectories,
    hostsFile,
    markAdapted,
    isNoexec,
    identityOf,
    allowPrograms: async (bundle) => {
      if (!existsSync('/sys/fs/selinux/enforce')) return;
      // Files that podman has labelled for containers keep their label.
      const programs = [bundle, '-type', 'f', '-perm', '/111', '-context', '*:var_lib_t:*'];
      const command = ['find', ...programs, '-exec', 'chcon', '-t', 'bin_t', '{}', '+'];
      await runProgram(command, { env, timeoutMs: commandTimeoutMs });
    },
    // Look through PID 1's root, because musterd's own sandbox may make everything read-only.
    look: (path) =>
      look(manager === 'system' && existsSync('/proc/1/root/.') ? '/proc/1/root' : '', path),
    writtenText: (unit) => readIfThere(join(defaultUnitDirectory(manager, env), unit)),
    provideHostsFile: () => {
      // This is synchronous, so that no change of the names comes between reading and writing.
      if (existsSync(hostsFile)) return;
      const paths = new Set(['/etc/hosts', namesFile() ?? '/etc/hosts']);
      const text = [...paths].map((path) => readIfThere(path) ?? '').join('\n');
      replaceFile(hostsFile, text, { temporary: `${hostsFile}.new`, mode: 0o644 });
    },
  };
}

const obstacles: Readonly<Record<string, string>> = {
  EROFS: 'is on a read-only file system',
  EACCES: 'belongs to another user',
  EPERM: 'cannot be changed',
};

async function look(root: string, path: string): ReturnType<BundleMountHost['look']> {
  for (let at = path; ; at = dirname(at)) {
    try {
      const isFolder = (await stat(root + at)).isDirectory();
      if (at === path) return isFolder ? 'folder' : 'file';
      if (!isFolder) return { obstacle: `${at} is a file` };
      await access(root + at, constants.W_OK);
      return 'creatable';
    } catch (error) {
      const code = errorCodeOf(error);
      if (obstacles[code] !== undefined) return { obstacle: `${at} ${obstacles[code]}` };
      if ((code !== 'ENOENT' && code !== 'ENOTDIR') || at === dirname(at)) throw error;
    }
  }
}

/** Returns `device:inode`, '' if missing, or null on error. A mounted inode is never reused. */
async function identityOf(path: string): Promise<string | null> {
  try {
    const { dev, ino } = await stat(path, { bigint: true });
    return `${dev}:${ino}`;
  } catch (error) {
    return ['ENOENT', 'ENOTDIR'].includes(errorCodeOf(error)) ? '' : null;
  }
}

/** Returns whether the path is on a file system mounted `noexec`. @see proc_pid_mountinfo(5) */
function isNoexec(path: string): boolean {
  let existing = path;
  while (!existsSync(existing)) existing = dirname(existing);
  const real = realpathSync(existing);
  const mounts = (readIfThere('/proc/self/mountinfo') ?? '')
    .split('\n')
    .map((line) => line.split(' ').slice(4, 6))
    .filter(([point]) => point !== undefined && pathBelow(point, real) !== null)
    .sort(([a = ''], [b = '']) => a.length - b.length);
  return mounts.at(-1)?.[1]?.split(',').includes('noexec') ?? false;
}

function readIfThere(path: string): string | null {
  return unlessMissing(() => readFileSync(path, 'utf8'));
}
