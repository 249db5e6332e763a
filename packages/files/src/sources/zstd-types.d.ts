// The types of `tar` name these two classes, which Node 20 does not have. muster does not use them.
import type { Transform } from 'node:stream';

declare module 'zlib' {
  type ZstdCompress = Transform;
  type ZstdDecompress = Transform;
}
