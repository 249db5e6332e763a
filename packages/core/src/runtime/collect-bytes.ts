type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Reads a stream to its end. As soon as it exceeds `maxBytes`, this ends it and returns null. */
export function collectBytes(stream: Pieces): Promise<Buffer>;
export function collectBytes(stream: Pieces, maxBytes: number): Promise<Buffer | null>;
export async function collectBytes(stream: Pieces, maxBytes = Infinity): Promise<Buffer | null> {
  const pieces: Uint8Array[] = [];
  let size = 0;
  for await (const piece of stream) {
    size += piece.length;
    if (size > maxBytes) return null;
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}
