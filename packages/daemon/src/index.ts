// The simulation runs the part of musterd that reboots its machine.
export type { BootNotes } from './updates/boot-notes.ts';
export { SystemLoop } from './updates/system-loop.ts';
export { SystemState } from './updates/system-state.ts';
