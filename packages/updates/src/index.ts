export type { PerBootOsState } from './os-state-reporter.ts';
export { createOsUpdates } from './create-updates.ts';
export { etcdMemberIdsOn } from './local-members.ts';
export { RebootController } from './reboot-controller.ts';
export { OsStateReporter } from './os-state-reporter.ts';
export { Rollback } from './rollback.ts';
export { PackageInstaller } from './package-installer.ts';
export type { PackageManager } from './apt/apt.ts';
export { Apt } from './apt/apt.ts';
