import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { makeManifest } from '@muster/core/files/manifest';
import { selectedFiles } from '@muster/core/files/selection';
import type { BundleStore } from '@muster/core/interfaces/bundle-store';
import type { Assignment } from '@muster/core/model/assignment';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { openBundleStore } from '@muster/files/store/bundle-store';
import { gzipFileStream } from '@muster/files/stream/pack';
import { MemoryAssignmentStore, openFakeRegistry } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { BundleAnnouncer } from './announcer.ts';
import { BundleJanitor } from './janitor.ts';
import {
  openBundleTimestampsFile,
  removeBundleStore,
  bundleStoreDirectory,
} from './store-files.ts';
import {
  assignedBundles,
  installedBundles,
  mountedBundles,
  bundleDigestsInText,
} from './bundles-in-use.ts';

const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const [one, two] = ['1'.repeat(64), '2'.repeat(64)];
let state: string;

beforeEach(() => {
  state = fs.mkdtempSync(join(tmpdir(), 'muster-trees-'));
});
afterEach(() => fs.rmSync(state, { recursive: true }));

/** Adds a folder with one file, and returns its digest. */
async function add(store: BundleStore, text: string): Promise<string> {
  const sha256 = createHash('sha256').update(text).digest('hex');
  const file = { type: 'file', path: 'a', size: text.length, sha256, isExecutable: false } as const;
  const manifest = makeManifest([{ type: 'folder', path: '' }, file]);
  await store.add(
    manifest,
    async (selection) => {
      const chunks = gzipFileStream(selectedFiles(manifest, selection), () => [Buffer.from(text)]);
      return { selection, chunks };
    },
    new AbortController(),
  );
  return manifest.digest;
}

test('a bundle stays on the disk while a process has it mounted, or a unit file names it', async () => {
  const clock = new VirtualClock();
  const store = openBundleStore({
    directory: bundleStoreDirectory(state),
    reserveBytes: () => 0,
    log,
  });
  const [mounted, named] = [await add(store, state), await add(store, 'named')];
  await add(store, 'spare');
  const [units, destination] = [join(state, 'units'), join(state, 'opt')];
  for (const folder of [units, destination]) fs.mkdirSync(folder);
  fs.writeFileSync(join(units, 'a.service'), `EnvironmentFile=${store.pathOf(named)}/a\n`);
  const registry = openFakeRegistry(new MemoryStore(), { machineId: 'm', clock });
  registry.copies.onChange(ignore);
  const parts = {
    machine: 'm',
    architecture: 'x86-64',
    store,
    registry: registry.copies,
    peers: () => Promise.reject(new Error('there is no other machine')),
    inUse: {
      assigned: () => assignedBundles(registry.agent, new MemoryAssignmentStore()),
      installed: () => installedBundles(units),
      mounted: mountedBundles,
    },
    notes: openBundleTimestampsFile(state),
    roomBytes: async () => 0,
    onRoom: ignore,
    clock,
    log,
  };
  const janitor = new BundleJanitor(parts, new BundleAnnouncer(parts, ignore));
  await clock.advance(120_000);
  // The mount exists only in the namespace of this process, as that of a unit does.
  const unshare = ['--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user'])];
  const script = 'mount --bind "$0" "$1"; echo mounted; read line; cat "$1/a"';
  const unit = spawn('unshare', [
    ...unshare,
    'sh',
    '-ec',
    script,
    store.pathOf(mounted),
    destination,
  ]);
  try {
    await once(unit.stdout, 'data');
    await janitor.makeRoom();
    expect(await store.list()).toEqual([mounted, named].toSorted());
    const [read, closed] = [once(unit.stdout, 'data'), once(unit, 'close')];
    unit.stdin.end('\n');
    expect(String(await read)).toBe(state);
    await closed;
    await janitor.makeRoom();
    expect(await store.list()).toEqual([named]);
    expect(Object.keys((await openBundleTimestampsFile(state).load()) ?? {})).toEqual([named]);
  } finally {
    unit.kill();
    await Promise.all([store.close(), registry.close()]);
  }
  await removeBundleStore(state, { mayHaveOnlyCopies: false });
  await removeBundleStore(state, { mayHaveOnlyCopies: false });
  expect(fs.readdirSync(state)).toEqual(['opt', 'units']);
});

test('a store that may have the only copy of a bundle is not removed, but an empty one is', async () => {
  const directory = bundleStoreDirectory(state);
  const store = openBundleStore({ directory, reserveBytes: () => 0, log });
  try {
    const digest = await add(store, 'last');
    await removeBundleStore(state, { mayHaveOnlyCopies: true });
    expect(fs.readFileSync(join(store.pathOf(digest), 'a'), 'utf8')).toBe('last');
    await store.remove(digest, async () => true);
  } finally {
    await store.close();
  }
  await removeBundleStore(state, { mayHaveOnlyCopies: true });
  expect(fs.readdirSync(state)).toEqual([]);
});

test('a process that has ended is skipped, but one that cannot be read is no answer', async () => {
  await expect(mountedBundles(state)).rejects.toThrow('shows no processes');
  for (const pid of ['1', '2']) fs.mkdirSync(join(state, pid));
  const line = `51 40 8:3 /trees/${one}/tree /opt/shop ro,relatime - ext4 /dev/sda3 rw\n`;
  fs.writeFileSync(join(state, '2/mountinfo'), line);
  expect(await mountedBundles(state)).toEqual([one]);
  fs.mkdirSync(join(state, '1/mountinfo'));
  await expect(mountedBundles(state)).rejects.toMatchObject({ code: 'EISDIR' });
});

test('assignments count in etcd and on the disk, and one that cannot be read is no answer', async () => {
  const textOf = (digest: string): string => `[X-Files]\nTree=sha256:${digest}:/opt/shop\n`;
  const assignment: Assignment = {
    unit: 'a.service',
    machine: 'm',
    hash: 'new',
    desiredState: 'launched',
    restarts: 0,
    incarnation: 1,
    role: 'successor',
    reason: '',
    modRevision: 1,
  };
  const onDisk = new MemoryAssignmentStore();
  await onDisk.save({ assignments: [], files: new Map([['old', textOf(two)]]) });
  const [files, unreadable] = [new Map([['new', textOf(one)]]), new Array<string>()];
  const registry = {
    snapshot: () => ({ revision: 1, assignments: [assignment], settings: null, unreadable }),
    unitFiles: async () => files,
  };
  expect(await assignedBundles(registry, onDisk)).toEqual([one, two]);
  files.clear();
  await expect(assignedBundles(registry, onDisk)).rejects.toThrow('the file of a.service');
  unreadable.push('b.service');
  await expect(assignedBundles(registry, onDisk)).rejects.toThrow('b.service does not parse');
});

test('a container uses the bundles of its image and its volumes', () => {
  const [a, b] = ['a'.repeat(64), 'b'.repeat(64)];
  const command = `podman run -v /files/trees/${a}/tree:/a localhost/muster-files:${b}-0123`;
  expect(bundleDigestsInText(command)).toEqual([a, b]);
});
