export { openTreeStore } from './store/tree-store.ts';
export { inflate } from './stream/inflate.ts';
export { gzipFileStream } from './stream/pack.ts';
export type { FileChunkReader } from './stream/pack.ts';
export { MemoryTreeStore } from './store/memory-tree-store.ts';
