/* `@muster/core/files` has everything about the files that travel with units. */

export { FilesMismatchError, FilesNoSpaceError, FilesUnavailableError } from './files/errors.ts';
export { architectureMismatch, whyFilesMayBeUnsupported } from './files/file-needs.ts';
export { hostPathsInUnitFile } from './files/host-paths.ts';
export {
  comparePaths,
  isDigest,
  symlinkLeavesTree,
  makeManifest,
  parseManifest,
  treeLimits,
} from './files/manifest.ts';
export type { FileEntry, Manifest, ManifestEntry } from './files/manifest.ts';
export {
  indexEntriesByPath,
  entryKindInTree,
  missingMountPoints,
  mountPointsToAdd,
  resolvePathInTree,
} from './files/mount-points.ts';
export type { TreeEntriesByPath } from './files/mount-points.ts';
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
export { downloadKey, fileSourceName, readFileSources } from './files/sources.ts';
export type { FileSource } from './files/sources.ts';
export {
  sourcesWithDigests,
  xFilesSectionName,
  isTreeOption,
  mayHaveTrees,
  treeDigestsBySource,
  readTreeLine,
  sourcesForArchitecture,
  treeLineFor,
  treesNamedIn,
  recordedTreeDigest,
  withMergedTrees,
  withOwnTrees,
} from './files/tree-lines.ts';
export type { SourceWithDigest } from './files/tree-lines.ts';
export {
  needsHostsFile,
  addTreeMounts,
  treeImageRepository,
  withSharedSelinuxLabel,
} from './files/tree-mounts.ts';
export type { ImageInTree } from './files/tree-mounts.ts';
export type {
  TreeReplicaRegistry,
  ClusterTreeRecords,
  TreeSourceMachine,
} from './interfaces/copy-registry.ts';
export type { TreeRegistry } from './interfaces/tree-registry.ts';
export type {
  AddTreeOptions,
  TreeContentStream,
  TreeStore,
  TreeProvider,
  TreeMountHost,
} from './interfaces/tree-store.ts';
export { checkFilesOption, mountLayoutProblems } from './lint/check-files.ts';
export { isSpareTreeCopy } from './model/tree.ts';
export type {
  Digest,
  Keepers,
  Tree,
  TreeReplicaRecord,
  TreeSize,
  TreeReplicationStatus,
} from './model/tree.ts';
export { describeDownload } from './model/unit-state.ts';
export type { PendingDownload } from './model/unit-state.ts';
