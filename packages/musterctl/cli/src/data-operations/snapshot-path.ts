import { posix } from 'node:path';
import { publicStatePath } from '@muster/core/data/directories';
import { escapeControls } from '@muster/core/text/printable';
import { UsageError } from '@muster/cli-base/args/errors';

/** Returns the path under which a snapshot of these directories has a file that the user names. */
export function pathInSnapshot(directories: readonly string[], given: string): string {
  const [only = '/'] = directories.length === 1 ? directories : [];
  const path = publicStatePath(posix.resolve(only, given));
  for (const directory of directories) {
    const name = publicStatePath(directory);
    if (`${path}/`.startsWith(`${name}/`)) return directory + path.slice(name.length);
  }
  const known = directories.map(publicStatePath).join(' or ');
  throw new UsageError(
    escapeControls(`${given} is not in the snapshot: give a path below ${known}`),
  );
}
