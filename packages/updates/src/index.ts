export type { PerBootOsState } from './os-state-reporter.ts';
export { createOsUpdates } from './create-updates.ts';
export { etcdMemberIdsOn } from './local-members.ts';
export { RebootController } from './reboot-controller.ts';
export { OsStateReporter } from './os-state-reporter.ts';
