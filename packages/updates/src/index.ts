export type { BootNotes } from './boot-notes.ts';
export { createOsUpdates } from './create-updates.ts';
export { etcdMemberIdsOn } from './local-members.ts';
export { SystemLoop } from './system-loop.ts';
export { SystemState } from './system-state.ts';
