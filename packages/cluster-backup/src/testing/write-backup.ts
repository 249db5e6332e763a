import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import type { Manifest } from '@muster/core/files/manifest';
import { selectedFiles } from '@muster/core/files/selection';
import { gzipFileStream } from '@muster/files/stream/pack';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { createBackupEncryption } from '../age.ts';
import type { BackupManifest } from '../manifest.ts';
import { packBackup } from '../pack.ts';
import type { BundleToPack } from '../pack.ts';

export interface TestBackup {
  /** As `etcdctl snapshot save` writes it. The default only looks like one. */
  readonly snapshot?: Uint8Array;
  readonly manifest?: Partial<BackupManifest>;
  /** `bundleOf` of the package `files` makes these. */
  readonly bundles?: readonly { manifest: Manifest; contentOf: (path: string) => Uint8Array }[];
  readonly recipients?: readonly string[];
}

/** Returns bytes that begin and end like a snapshot of etcd, and that gzip cannot shrink. */
export function fakeSnapshot(bytes = 4096): Buffer {
  const database = createHash('shake128', { outputLength: bytes }).digest();
  database.write('edda0ced', 16, 'hex');
  return Buffer.concat([database, createHash('sha256').update(database).digest()]);
}

export async function newKey(): Promise<{ identity: string; recipient: string }> {
  const identity = await generateIdentity();
  return { identity, recipient: await identityToRecipient(identity) };
}

/** Writes a backup with the code of musterd and musterctl. */
export async function writeBackup(path: string, backup: TestBackup = {}): Promise<void> {
  const { snapshot = fakeSnapshot(), bundles = [], recipients = [] } = backup;
  const manifest: BackupManifest = {
    format: 1,
    parts: backup.bundles === undefined ? ['etcd'] : ['etcd', 'files'],
    cluster: { id: 'c1', name: 'm1' },
    prefix: '/muster',
    savedAt: Date.now(),
    versions: { muster: '0.1.0', etcd: '3.5.30' },
    ...backup.manifest,
  };
  const toPack = bundles.map((bundle): BundleToPack => ({
    manifest: bundle.manifest,
    send: (selection) =>
      gzipFileStream(selectedFiles(bundle.manifest, selection), (file) => [
        bundle.contentOf(file.path),
      ]),
  }));
  const chunks = packBackup(
    { manifest, snapshot: { bytes: snapshot.length, chunks: [snapshot] }, bundles: toPack },
    new AbortController().signal,
  );
  const encryption = recipients.length === 0 ? null : await createBackupEncryption(recipients);
  await writeFile(path, encryption?.encrypt(chunks) ?? chunks);
}
