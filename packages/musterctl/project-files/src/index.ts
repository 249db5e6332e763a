export { findComposeLayers } from './compose/find-layers.ts';
export type { ImageBuild } from './compose/images.ts';
export type { ComposeClusterFacts } from './compose/load-project.ts';
export type { ComposeDirectory } from './compose/read-compose.ts';
export { composeTargetName, findLosses } from './compose/translate-project.ts';
export type { Translation } from './compose/translate-project.ts';
export type { BuilderSettings, BuildSettings, ImageSettings } from './directory/build-settings.ts';
export { diskFileReader, findRepositoryRoot, isUnderRoot } from './directory/disk-tree.ts';
export {
  compareByCodeUnit,
  hasUnitType,
  isUnitGlob,
  musterYamlFileName,
  unitFileNameOf,
  unitNameOf,
} from './directory/file-names.ts';
export type { DirectoryEntry, FileSystemReader, LinkTarget } from './directory/file-tree.ts';
export { locationOfMergedLine, mergeDropInOptions } from './directory/merge-options.ts';
export type { OptionWithLocation } from './directory/merge-options.ts';
export { environmentNamePattern, environmentNameRule } from './directory/parse-settings.ts';
export { DirectoryError, formatProblem } from './directory/problems.ts';
export type { DirectoryProblem, FileLocation } from './directory/problems.ts';
export { isVolumeOrNetwork, quadletPlaceholderOptions } from './directory/quadlet-files.ts';
export {
  listIgnoredByGit,
  markDirtyIfSourcesChanged,
  notIgnoredByGit,
  readCheckedOutCommit,
  resolveCommit,
  commitContains,
} from './directory/read-commit.ts';
export { inspectUnitDirectories, readUnitDirectories } from './directory/read-directory.ts';
export type { DirectoryUnit } from './directory/read-directory.ts';
export { readEnabledUnits } from './directory/read-enabled-units.ts';
export type { EnabledUnits } from './directory/read-enabled-units.ts';
export { unitsStartedAtBoot } from './directory/started-at-boot.ts';
export {
  ignoredSubdirectoryWarnings,
  subdirectoriesWithUnits,
  subdirectoryHint,
} from './directory/subdirectory-hint.ts';
export { hasSection } from './directory/who-starts.ts';
export { quoteWord } from './compose/unit-builder.ts';
export { describeFsError } from './disk/file-problem.ts';
export { readFileWithLimit } from './disk/read-file.ts';
export { withCacheArguments } from './dockerfile/cache-arguments.ts';
export { inspectDockerfile } from './dockerfile/inspect-dockerfile.ts';
export { argumentsOf, parseDockerfile, withoutLinkFlags } from './dockerfile/parse-dockerfile.ts';
export type { DockerfileInstruction } from './dockerfile/parse-dockerfile.ts';
export { findUnsupportedSyntax } from './dockerfile/unsupported-syntax.ts';
export type { Environment, EnvironmentOptions } from './environments/environment.ts';
export { isNamedAfterPath } from './environments/read-production.ts';
export {
  optionKey,
  qualifiedName,
  renameManagedPaths,
  unitListOption,
} from './environments/rename-option.ts';
export { selectDeployment } from './environments/select-environment.ts';
export type { SelectedDeployment } from './environments/select-environment.ts';
export {
  effectiveOptions,
  expandUnitSpecifiers,
  fixedPortsOf,
  hostPathsOf,
} from './environments/unit-resources.ts';
export { directoryWarnings, withImpliedUnits } from './directory/implied-units.ts';
