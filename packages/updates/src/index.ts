export type { BootNotes } from './boot-notes.ts';
export { createUpdates } from './create-updates.ts';
export { membersOn } from './local-members.ts';
export { SystemLoop } from './system-loop.ts';
export { SystemState } from './system-state.ts';
