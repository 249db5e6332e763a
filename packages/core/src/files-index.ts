/* `@muster/core/files` has everything about the files that travel with units. */

export { FilesMismatchError, FilesNoSpaceError, FilesUnavailableError } from './files/errors.ts';
export { architectureMismatch, whyFilesMayBeUnsupported } from './files/file-needs.ts';
export { hostPathsInUnitFile } from './files/host-paths.ts';
export {
  comparePaths,
  isDigest,
  symlinkLeavesBundle,
  makeManifest,
  makeManifestInSteps,
  parseManifest,
  bundleLimits,
} from './files/manifest.ts';
export type { FileEntry, Manifest, ManifestEntry } from './files/manifest.ts';
export {
  indexEntriesByPath,
  entryKindInBundle,
  missingMountPoints,
  mountPointsToAdd,
  resolvePathInBundle,
} from './files/mount-points.ts';
export type { BundleEntriesByPath } from './files/mount-points.ts';
export { mountLayoutOf, optionLineAt, enclosingMount } from './files/mounts.ts';
export type { MountLayout } from './files/mounts.ts';
export {
  hasSpecifier,
  unitNameMakesPathUnsafe,
  pathBelow,
  pathExpander,
  expandNameSpecifiers,
} from './files/paths.ts';
export { assetPathsOf, locateAssetPath, mergeEarlierAssets } from './files/assets.ts';
export { selectedFiles, buildSelection } from './files/selection.ts';
export type { FileSelection } from './files/selection.ts';
export { downloadKey, fileSourceName, npmTarballUrl, readFileSources } from './files/sources.ts';
export type { FileSource } from './files/sources.ts';
export {
  sourcesWithDigests,
  isBundleOption,
  bundleDigestsBySource,
  readBundleLine,
  sourcesForArchitecture,
  bundleLineFor,
  bundlesNamedIn,
  recordedBundleDigest,
  withMergedBundles,
  withOwnBundles,
} from './files/bundle-lines.ts';
export { xFilesSectionName, mayHaveBundles } from './files/bundle-section.ts';
export type { SourceWithDigest } from './files/bundle-lines.ts';
export {
  needsHostsFile,
  addBundleMounts,
  bundleImageRepository,
  withSharedSelinuxLabel,
} from './files/bundle-mounts.ts';
export type { ImageInBundle } from './files/bundle-mounts.ts';
export type {
  BundleCopyRegistry,
  ClusterBundleRecords,
  BundleSourceMachine,
} from './interfaces/copy-registry.ts';
export type { BundleRegistry } from './interfaces/unit-registry.ts';
export type {
  AddBundleOptions,
  BundleContentStream,
  BundleStore,
  ServedBundles,
  BundleProvider,
  BundleMountHost,
  GzipLevel,
} from './interfaces/bundle-store.ts';
export { checkFilesOption, mountLayoutProblems } from './lint/check-files.ts';
export { isSpareBundleCopy } from './model/bundle.ts';
export type {
  Digest,
  BundleReplicas,
  Bundle,
  BundleCopyRecord,
  BundleSize,
  BundleReplicationStatus,
} from './model/bundle.ts';
export { describeDownload } from './model/unit-state.ts';
export type { PendingDownload } from './model/unit-state.ts';
export { usedUnitFiles } from './projects/used-unit-files.ts';
