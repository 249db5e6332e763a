import { existsSync, lstatSync, renameSync } from 'node:fs';
import type { Stats } from 'node:fs';
import { open, realpath, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCodeOf } from '@muster/core/runtime/errors';
import type { AddFileWatch } from '@muster/host/runtime/inotify-watches';
import { syncDirectory } from '@muster/host/state-files/atomic-file';
import { runProgram } from '@muster/systemd/programs/run-program';
import { hasMusterLines, mergeLateEdit, musterLinesIn, replaceMusterLines } from './hosts-text.ts';
import { isFileUnchanged, openHostsFile, readHostsFile, writeHostsInPlace } from './open-hosts.ts';
import type { OpenedHostsFile } from './open-hosts.ts';

/** Errors after which the file is edited in place: a mount point, no permission, or a full disk. */
const notReplaceable = ['EBUSY', 'EROFS', 'EACCES', 'EPERM', 'ENOSPC', 'EDQUOT'];

const maxReplaced = 16;

/**
 * The hosts file of this machine, which musterd shares with people and programs that take no lock.
 * One of them may have the file open while musterd replaces it, and then writes to the unlinked
 * file. So replaced files stay open until `release`, and `update` carries such edits over. Calls
 * must not overlap.
 */
export class HostsFile {
  readonly path: string;
  readonly #hasLabel: boolean;
  #replaced: OpenedHostsFile[] = [];

  /**
   * @param hasLabel - the file has an SELinux label; preserving it takes a call of `cp` for each
   *   change
   */
  constructor(path: string, hasLabel = existsSync('/sys/fs/selinux/enforce')) {
    this.#hasLabel = hasLabel;
    this.path = path;
  }

  get needsRelease(): boolean {
    return this.#replaced.length > 0;
  }

  /** Returns the `.muster` lines of the file, or none if it cannot be read. */
  async lines(): Promise<string[]> {
    const file = await realpath(this.path)
      .then((target) => openHostsFile(target, 'O_RDONLY'))
      .catch(() => null);
    await file?.handle.close();
    return musterLinesIn(file?.text ?? '');
  }

  /**
   * Replaces the `.muster` lines. If the path is a symlink, its target is edited.
   * @returns false if another program has just changed the file, in which case nothing was written
   */
  async update(lines: readonly string[], watch: AddFileWatch = () => undefined): Promise<boolean> {
    watch(dirname(this.path), basename(this.path));
    const exists = lstatSync(this.path, { throwIfNoEntry: false }) !== undefined;
    if (!exists)
      return lines.length === 0 || replace(this.path, replaceMusterLines('', lines), undefined);
    const target = await realpath(this.path);
    watch(target);
    const file = await openHostsFile(target, 'O_RDONLY');
    try {
      const { text, replaced } = await this.#withLateEdits(file.text, watch);
      if (text === file.text && hasMusterLines(text, lines)) {
        this.#replaced = replaced;
        return true;
      }
      if ((file.stats.mode & 0o222) === 0) throw new Error('it is read-only');
      if (/^(?:\xff\xfe|\xfe\xff)/.test(text)) throw new Error('it is in UTF-16');
      if (!(await replace(target, replaceMusterLines(text, lines), file.stats, this.#hasLabel)))
        return false;
      this.#replaced = [...replaced, file];
      await this.release(maxReplaced);
      return true;
    } catch (error) {
      if (!notReplaceable.includes(errorCodeOf(error))) throw error;
      return await writeHostsInPlace(target, lines);
    } finally {
      if (!this.#replaced.includes(file)) await file.handle.close();
    }
  }

  /** Closes the replaced files, except for the `kept` most recent ones. */
  async release(kept = 0): Promise<void> {
    while (this.#replaced.length > kept) await this.#replaced.shift()?.handle.close();
  }

  async #withLateEdits(
    present: string,
    watch: AddFileWatch,
  ): Promise<{ text: string; replaced: OpenedHostsFile[] }> {
    let text = present;
    const replaced: OpenedHostsFile[] = [];
    for (const before of this.#replaced) {
      watch(`/proc/self/fd/${before.handle.fd}`);
      const stats = await before.handle.stat();
      // A replaced file that is still linked is someone's backup, so its edits are not merged.
      const isSkipped = stats.nlink > 0 || isFileUnchanged(before.stats, stats);
      const after = isSkipped ? before : await readHostsFile(before.handle);
      if (after.text !== before.text) text = mergeLateEdit(text, before.text, after.text);
      replaced.push(after);
    }
    return { text, replaced };
  }
}

/** Replaces the file atomically. Returns false if another program has changed it since `before`. */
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
    // Copy the label before writing: `cp` also copies the mtime, by which Go programs see changes.
    if (hasLabel) await copyLabel(path, file.fd);
    await file.writeFile(text, 'latin1');
    if (before !== undefined) await file.chown(before.uid, before.gid);
    await file.chmod(before === undefined ? 0o644 : before.mode & 0o7777);
    await file.sync();
    // The check and the rename are synchronous, to minimize the race with other writers.
    if (!isFileUnchanged(before, lstatSync(path, { throwIfNoEntry: false }))) return false;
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
