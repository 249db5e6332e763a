import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { makeManifest } from '@muster/core/files/manifest';
import type { FileEntry } from '@muster/core/files/manifest';
import type { FileSelection } from '@muster/core/files/selection';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { openBundleStore } from './bundle-store.ts';

test('the event loop runs while the store prepares for many files', async () => {
  const files = Array.from({ length: 10_000 }, (_, i): FileEntry => {
    const path = String(i);
    return { type: 'file', path, size: 1, sha256: hash('sha256', path), isExecutable: false };
  });
  const manifest = makeManifest([{ type: 'folder', path: '' }, ...files]);
  const directory = mkdtempSync(`${tmpdir()}/muster-large-`);
  const store = openBundleStore({ directory, reserveBytes: () => 0, log: silentLog() });

  let [turns, isCounting] = [0, true];
  const count = (): void => {
    if (!isCounting) return;
    turns += 1;
    setImmediate(count);
  };
  async function* chunks(): AsyncGenerator<Uint8Array> {
    isCounting = false;
    yield Buffer.from('no gzip');
  }
  const open = async (selection: FileSelection) => {
    setImmediate(count);
    return { selection, chunks: chunks() };
  };
  try {
    const { signal } = new AbortController();
    await expect(store.add(manifest, open, { signal })).rejects.toThrow('stream');
    expect(turns).toBeGreaterThan(3);
  } finally {
    isCounting = false;
    await store.close();
    rmSync(directory, { recursive: true });
  }
});
