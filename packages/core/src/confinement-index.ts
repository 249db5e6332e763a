/* `@muster/core/confinement` has the rules for projects with limits. */

export { quotaUsageOf } from './confinement/amounts.ts';
export type { QuotaUsage } from './confinement/amounts.ts';
export { confinedBackupProjectOf } from './confinement/backup-mark.ts';
export {
  verifyConfinedText,
  confinementWarnings,
  confineUnit,
} from './confinement/confine-unit.ts';
export { isolationMismatch, projectMachineMismatch } from './confinement/machines.ts';
export { readConfinedMark } from './confinement/mark.ts';
export {
  confinedProjectOf,
  hasProjectPrefix,
  isConfinableProjectName,
  isProjectOwnedName,
  isProjectUnitName,
  owningProjectOf,
  projectNamePrefix,
  projectServiceName,
} from './confinement/ownership.ts';
export type { ConfinementRefusal } from './confinement/refusal.ts';
export {
  clientPorts,
  defaultDenyAddresses,
  formatPortSpan,
  isValidDenyAddress,
  mergePortSpans,
  projectSliceName,
  spansCoverPorts,
  unitOwnedDirectories,
  readSandboxLimits,
  unprivilegedPorts,
  projectUserName,
  sandboxOptions,
} from './confinement/sandbox.ts';
export type { ProjectLimitsWrite } from './interfaces/projects.ts';
export type { LimitsByProject, PortSpan, ProjectLimits, StoredLimits } from './model/limits.ts';
export { readMetadataConditions } from './options/metadata.ts';
export {
  buildCacheDirectoryOf,
  builderName,
  builderProjectOf,
  builderUnitText,
  confinedBuilderProjectOf,
  maxBuilderLoadMs,
} from './projects/builder-unit.ts';
export type { ImageBuilder } from './projects/builder-unit.ts';
export {
  derivePreviewLimits,
  portsPerPreview,
  previewPoolName,
  previewPoolOf,
  previewPortRanges,
  previewsInPool,
  withPreviewLimits,
} from './projects/previews.ts';
export { allProjectLimits } from './confinement/project-limits.ts';
