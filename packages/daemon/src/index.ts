// The simulation runs the part of musterd that reboots its machine.
export type { BootNotes } from './updates/boot-notes.ts';
export { SystemLoop } from './updates/system-loop.ts';
export { SystemState } from './updates/system-state.ts';
// It also runs the part that looks after a machine's trees.
export { MachineTrees } from './files/machine-trees.ts';
export type { TreeNotes, TreeParts, TreePeer } from './files/tree-parts.ts';
export { assignedTrees, treesAtPaths } from './files/trees-in-use.ts';
