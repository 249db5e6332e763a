export { packFiles } from './stream.ts';
export type { ReadContent } from './stream.ts';
