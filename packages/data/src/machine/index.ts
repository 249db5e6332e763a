export { readBackupDetails, readSnapshotSummary } from './backup-records.ts';
export { BackupSupervisor } from './backup-supervisor.ts';
export { listDiskImages, measureDiskImage } from './disk-images.ts';
export { openUnitDataHost } from './unit-data-host.ts';
export { openStorageProbe } from './ask-storage.ts';
export { BackedUpUnitStartMarkers } from './start-markers.ts';
export { removeProjectData } from './remove-project-data.ts';
export { DataCopyReporter } from './copy-reporter.ts';
export { removeLocalCopy } from './local-copies.ts';
