export { openBundleStore } from './store/bundle-store.ts';
export { inflate } from './stream/inflate.ts';
export { gzipFileStream } from './stream/pack.ts';
export type { FileChunkReader } from './stream/pack.ts';
export { MemoryBundleStore } from './store/memory-bundle-store.ts';
