/** Reads a stream in pieces of chosen sizes. */
export class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>;
  #ahead: Buffer = Buffer.alloc(0);

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#source = chunks[Symbol.asyncIterator]();
  }

  /** Returns the next bytes without consuming them, or fewer at the end of the stream. */
  async peek(bytes: number): Promise<Buffer> {
    while (this.#ahead.length < bytes && (await this.#readOn()));
    return this.#ahead.subarray(0, bytes);
  }

  /** Consumes the next bytes, by default all. Yields fewer at the end of the stream. */
  async *take(bytes = Infinity): AsyncGenerator<Buffer> {
    for (let left = bytes; left > 0 && (await this.peek(1)).length > 0;) {
      const piece = this.#ahead.subarray(0, left);
      this.#ahead = this.#ahead.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }

  async #readOn(): Promise<boolean> {
    const next = await this.#source.next();
    if (next.done === true) return false;
    const { buffer, byteOffset, length } = next.value;
    const chunk = Buffer.from(buffer, byteOffset, length);
    this.#ahead = this.#ahead.length === 0 ? chunk : Buffer.concat([this.#ahead, chunk]);
    return true;
  }
}
