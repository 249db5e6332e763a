import { createHash, hash } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import path from 'node:path';
import { succeeds, tryOrNull } from '@muster/core/runtime/errors';
import { syncCacheFile } from './commit-cache.ts';

/*
 * Each sync has a directory of its own for git. It borrows the cached clone by renaming it to that
 * directory, and renames it back at its end. So git never runs in a shared directory, and needs no
 * lock there. If the clone is in use, damaged or lost with a killed sync, a sync starts a new one.
 */

/** The file that marks a complete clone. */
const receiptName = 'muster-receipt.json';

interface Receipt {
  /** The clone's name in the cache directory. */
  readonly name: string;
  readonly digest: string;
}

/** With less free space, the temporary directory is used, so that a commit can still be fetched. */
const leastFreeBytes = 256 * 1024 ** 2;
const maxUnusedMs = 7 * 24 * 3_600_000;
/** Containers that share the cache cannot see each other's processes, but have other host names. */
const workPrefix = `git-work-${hash('sha256', hostname()).slice(0, 8)}-`;

/** Returns a new empty directory, which `releaseWorkDirectory` takes back. */
export function createWorkDirectory(): string {
  const prefix = syncCacheFile(`${workPrefix}${process.pid}-`);
  return (
    (prefix && tryOrNull(() => createInCache(prefix))) ??
    fs.mkdtempSync(path.join(tmpdir(), 'muster-sync-'))
  );
}

function createInCache(prefix: string): string | null {
  const cache = path.dirname(prefix);
  for (const name of fs.readdirSync(cache))
    succeeds(() => isAbandoned(cache, name) && remove(path.join(cache, name)));
  const { bavail, bsize } = fs.statfsSync(cache);
  return bavail * bsize < leastFreeBytes ? null : fs.mkdtempSync(prefix);
}

/** Finds the directories of killed syncs, and the clones of a former URL or branch. */
function isAbandoned(cache: string, name: string): boolean {
  if (!/^git-(?:work|clone)-/.test(name)) return false;
  if (name.startsWith(workPrefix)) {
    const pid = Number.parseInt(name.slice(workPrefix.length), 10);
    if (pid === process.pid || !succeeds(() => process.kill(pid, 0))) return true;
  }
  return Date.now() - fs.statSync(path.join(cache, name)).mtimeMs > maxUnusedMs;
}

/** Keeps a complete clone for the next sync, unless another sync has kept one meanwhile. */
export function releaseWorkDirectory(directory: string): void {
  const clone = tryOrNull(() => syncCacheFile(readReceipt(directory).name));
  if (clone === null || !succeeds(() => fs.renameSync(directory, clone))) remove(directory);
}

/**
 * Replaces the directory with the cached clone, or else empties it. Returns whether it has the clone.
 * @param key - all that must be the same for a clone to be used again
 */
export async function borrowClone(directory: string, key: unknown): Promise<boolean> {
  const clone = syncCacheFile(cloneName(key));
  remove(directory);
  if (clone !== null && succeeds(() => fs.renameSync(clone, directory))) {
    succeeds(() => fs.utimesSync(directory, new Date(), new Date()));
    const expected = tryOrNull(() => readReceipt(directory).digest);
    if (expected === (await digestOf(directory).catch(() => undefined))) return true;
    remove(directory);
  }
  // Only the owner may read the clone, because the repository may be private.
  fs.mkdirSync(directory, { mode: 0o700 });
  return false;
}

/** Lets `change` write to the clone. If it fails, the clone is not kept. */
export async function changeClone(
  directory: string,
  key: unknown,
  change: () => Promise<void>,
): Promise<void> {
  const file = path.join(directory, receiptName);
  remove(file);
  await change();
  if (syncCacheFile(receiptName) === null) return;
  const receipt: Receipt = { name: cloneName(key), digest: await digestOf(directory) };
  succeeds(() => fs.writeFileSync(file, JSON.stringify(receipt)));
}

function cloneName(key: unknown): string {
  return `git-clone-${hash('sha256', JSON.stringify(key)).slice(0, 16)}`;
}

function readReceipt(directory: string): Receipt {
  return JSON.parse(fs.readFileSync(path.join(directory, receiptName), 'utf8')) as Receipt;
}

/** This is much faster than `git fsck`, and also notices lock files and a changed configuration. */
async function digestOf(directory: string): Promise<string> {
  const digest = createHash('sha256');
  for (const name of fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()) {
    if (name === receiptName) continue;
    const file = path.join(directory, name);
    digest.update(`${name}\0`);
    if (!fs.lstatSync(file).isFile()) continue;
    for await (const piece of fs.createReadStream(file)) digest.update(piece as Buffer);
  }
  return digest.digest('hex');
}

function remove(file: string): void {
  fs.rmSync(file, { recursive: true, force: true });
}
