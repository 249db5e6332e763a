export type { BootNotes } from './boot-state.ts';
export { createOsUpdates } from './create-updates.ts';
export { etcdMemberIdsOn } from './local-members.ts';
export { SystemLoop } from './reboot-controller.ts';
export { SystemState } from './os-state-reporter.ts';
