/* `@muster/core/files` has everything about the files that travel with units. */

export { FilesMismatchError, FilesNoSpaceError, FilesUnavailableError } from './files/errors.ts';
export { architectureMismatch, unknownFileSupport } from './files/file-needs.ts';
export { hostPaths } from './files/host-paths.ts';
export type { HostPath } from './files/host-paths.ts';
export {
  comparePaths,
  isDigest,
  leadsOutside,
  makeManifest,
  parseManifest,
  treeLimits,
} from './files/manifest.ts';
export type { FileEntry, Manifest, ManifestEntry } from './files/manifest.ts';
export {
  byPath,
  kindInTree,
  missingMountPoints,
  mountPointsIn,
  resolveInTree,
} from './files/mount-points.ts';
export type { Entries } from './files/mount-points.ts';
export { layoutOf, lineAt, mountAround } from './files/mounts.ts';
export type { Layout } from './files/mounts.ts';
export {
  hasSpecifier,
  isSpoiledByName,
  pathBelow,
  pathExpander,
  unescapedName,
} from './files/paths.ts';
export { selectedFiles, selectFiles } from './files/selection.ts';
export type { Selection } from './files/selection.ts';
export { downloadKey, placeOf, readSources } from './files/sources.ts';
export type { FileSource } from './files/sources.ts';
export {
  boundSources,
  filesSection,
  isTreeOption,
  mayHaveTrees,
  placesOfTrees,
  readTreeLine,
  sourcesFor,
  treeOption,
  treesNamedIn,
  writtenTree,
} from './files/tree-lines.ts';
export type { BoundSource } from './files/tree-lines.ts';
export {
  needsHostsFile,
  placeFiles,
  storedImageRepository,
  withSharedLabel,
} from './files/tree-mounts.ts';
export type { StoredImage } from './files/tree-mounts.ts';
export type { CopyRegistry, TreeRecords, TreeSource } from './interfaces/copy-registry.ts';
export type { TreeRegistry } from './interfaces/tree-registry.ts';
export type {
  AddOptions,
  FileStream,
  TreeStore,
  TreeSupply,
  UnitHost,
} from './interfaces/tree-store.ts';
export { checkFiles, layoutProblems } from './lint/check-files.ts';
export { isSpareCopy } from './model/tree.ts';
export type { Digest, Keepers, Tree, TreeCopy, TreeSize, TreeStanding } from './model/tree.ts';
export { downloadPhrase } from './model/unit-state.ts';
export type { Download } from './model/unit-state.ts';
