import { existsSync, lstatSync, renameSync } from 'node:fs';
import type { Stats } from 'node:fs';
import { open, realpath, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCode, syncDirectory } from '@muster/host';
import { runProgram } from '@muster/systemd';
import { hasLines, linesIn, withLateEdit, withLines } from './hosts-text.ts';
import { isUnchanged, openHosts, readHosts, writeInPlace } from './open-hosts.ts';
import type { OpenHosts } from './open-hosts.ts';
import type { Watch } from './watches.ts';

/** The file is a mount point, its directory is read-only, or there is no room for a second copy. */
const notReplaceable = ['EBUSY', 'EROFS', 'EACCES', 'EPERM', 'ENOSPC', 'EDQUOT'];

const maxReplaced = 16;

/**
 * The hosts file of this machine, which musterd shares with people and programs that take no lock.
 * One of them may have the file open while musterd replaces it, and then writes to a file without a
 * name. So replaced files stay open until `release`, and `update` carries such edits over.
 * Calls must not overlap.
 */
export class HostsFile {
  readonly path: string;
  readonly #hasLabel: boolean;
  #replaced: OpenHosts[] = [];

  /** @param hasLabel - the file has an SELinux label; keeping it costs a process for each change */
  constructor(path: string, hasLabel = existsSync('/sys/fs/selinux/enforce')) {
    this.#hasLabel = hasLabel;
    this.path = path;
  }

  get needsRelease(): boolean {
    return this.#replaced.length > 0;
  }

  /** Returns musterd's lines. A file that cannot be read has none. */
  async lines(): Promise<string[]> {
    const file = await realpath(this.path)
      .then((target) => openHosts(target, 'O_RDONLY'))
      .catch(() => null);
    await file?.handle.close();
    return linesIn(file?.text ?? '');
  }

  /**
   * Sets musterd's lines. A link stays, and its target changes.
   * @returns false: somebody else has just changed the file, and nothing was written
   */
  async update(lines: readonly string[], watch: Watch = () => undefined): Promise<boolean> {
    watch(dirname(this.path), basename(this.path));
    const exists = lstatSync(this.path, { throwIfNoEntry: false }) !== undefined;
    if (!exists) return lines.length === 0 || replace(this.path, withLines('', lines), undefined);
    const target = await realpath(this.path);
    watch(target);
    const file = await openHosts(target, 'O_RDONLY');
    try {
      const { text, replaced } = await this.#withLateEdits(file.text, watch);
      if (text === file.text && hasLines(text, lines)) {
        this.#replaced = replaced;
        return true;
      }
      if ((file.stats.mode & 0o222) === 0) throw new Error('it is read-only');
      if (/^(?:\xff\xfe|\xfe\xff)/.test(text)) throw new Error('it is in UTF-16');
      if (!(await replace(target, withLines(text, lines), file.stats, this.#hasLabel)))
        return false;
      this.#replaced = [...replaced, file];
      await this.release(maxReplaced);
      return true;
    } catch (error) {
      if (!notReplaceable.includes(errorCode(error))) throw error;
      return await writeInPlace(target, lines);
    } finally {
      if (!this.#replaced.includes(file)) await file.handle.close();
    }
  }

  /** Closes the replaced files, except for the latest `kept`. */
  async release(kept = 0): Promise<void> {
    while (this.#replaced.length > kept) await this.#replaced.shift()?.handle.close();
  }

  async #withLateEdits(
    present: string,
    watch: Watch,
  ): Promise<{ text: string; replaced: OpenHosts[] }> {
    let text = present;
    const replaced: OpenHosts[] = [];
    for (const before of this.#replaced) {
      watch(`/proc/self/fd/${before.handle.fd}`);
      const stats = await before.handle.stat();
      // A file that still has a name is somebody's backup.
      const isSkipped = stats.nlink > 0 || isUnchanged(before.stats, stats);
      const after = isSkipped ? before : await readHosts(before.handle);
      if (after.text !== before.text) text = withLateEdit(text, before.text, after.text);
      replaced.push(after);
    }
    return { text, replaced };
  }
}

/** After a crash or a power cut the file is the old or the new one. */
async function replace(
  path: string,
  text: string,
  before: Stats | undefined,
  hasLabel = false,
): Promise<boolean> {
  // The name is always the same, so that crashes leave one such file at most.
  const temporary = join(dirname(path), `.${basename(path)}.muster-new`);
  await rm(temporary, { force: true });
  const file = await open(temporary, 'wx', 0o600);
  try {
    // This comes first, because Go programs notice a change by the time of the last write.
    if (hasLabel) await copyLabel(path, file.fd);
    await file.writeFile(text, 'latin1');
    if (before !== undefined) await file.chown(before.uid, before.gid);
    await file.chmod(before === undefined ? 0o644 : before.mode & 0o7777);
    await file.sync();
    // These two calls are synchronous, which leaves other writers the least time in between.
    if (!isUnchanged(before, lstatSync(path, { throwIfNoEntry: false }))) return false;
    renameSync(temporary, path);
  } finally {
    await file.close();
    await rm(temporary, { force: true });
  }
  await syncDirectory(dirname(path));
  return true;
}

/**
 * Copies the SELinux label, times and other attributes of `source` to an open file, which Node
 * cannot do itself. If `cp` fails, the file keeps its directory's label, which does less harm than
 * stale names.
 */
async function copyLabel(source: string, sharedFd: number): Promise<void> {
  const command = ['cp', '--attributes-only', '--preserve=all', '--', source, '/dev/fd/3'];
  await runProgram(command, { sharedFd, timeoutMs: 5_000 });
}
