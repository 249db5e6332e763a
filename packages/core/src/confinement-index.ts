/* `@muster/core/confinement` has the rules for projects with limits. */

export { quotaUseOf } from './confinement/amounts.ts';
export type { QuotaUse } from './confinement/amounts.ts';
export { checkMarkedText, confineUnit } from './confinement/confine-unit.ts';
export { machinesMismatch } from './confinement/machines.ts';
export { readMark } from './confinement/mark.ts';
export {
  hasPrefix,
  isConfinableName,
  isOwnName,
  isOwnUnit,
  ownerOf,
  prefixOf,
} from './confinement/ownership.ts';
export type { Refusal } from './confinement/refusal.ts';
export {
  defaultDenyAddresses,
  formatPortSpan,
  isDenyAddress,
  ownDirectories,
  sandboxLimitsIn,
  unprivilegedPorts,
  userOf,
} from './confinement/sandbox.ts';
export type { LimitsWrite } from './interfaces/projects.ts';
export type { LimitsByProject, PortSpan, ProjectLimits, StoredLimits } from './model/limits.ts';
export { readMetadata } from './options/metadata.ts';
export { limitsIn } from './projects/project-limits.ts';
