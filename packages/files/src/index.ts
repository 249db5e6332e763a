export { openTreeStore } from './store/tree-store.ts';
export { inflate } from './stream/inflate.ts';
export { packFiles } from './stream/pack.ts';
export type { ReadContent } from './stream/pack.ts';
export { MemoryTreeStore } from './store/memory-tree-store.ts';
