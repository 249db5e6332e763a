export { createBackupEncryption } from './age.ts';
export type { BackupManifest, MissingBundle } from './manifest.ts';
export { packBackup } from './pack.ts';
export type { BundleToPack } from './pack.ts';
export { checkBackup } from './read.ts';
export type { CheckedBackup } from './read.ts';
export { snapshotHashBytes, verifySnapshotStream } from './snapshot-check.ts';
export { restoreBundles, unpackBackup } from './unpack.ts';
export type { UnpackedBackup } from './unpack.ts';
