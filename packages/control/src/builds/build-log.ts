const maxBytes = 2 * 1024 ** 2;
/** Each line counts this much more, so that a flood of empty lines is bounded too. */
const bytesPerLine = 32;
const maxReadBytes = 256 * 1024;

/** The end of a build's log. An offset counts lines from the start of the build. */
export class BuildLog {
  #lines: string[] = [];
  #dropped = 0;
  #bytes = 0;

  add(line: string): void {
    this.#lines.push(line);
    this.#bytes += sizeOf(line);
    if (this.#bytes <= maxBytes) return;
    const old = this.#lines.splice(0, Math.ceil(this.#lines.length / 4));
    this.#dropped += old.length;
    for (const each of old) this.#bytes -= sizeOf(each);
  }

  /** Returns some of the lines from an offset on, and the offset after them. */
  read(offset: number): { lines: string[]; offset: number } {
    const missed = this.#dropped - offset;
    const lines = missed > 0 ? [`note: ${missed} lines of the build's log are left out`] : [];
    let index = Math.max(0, -missed);
    for (let bytes = 0; index < this.#lines.length && bytes < maxReadBytes; index += 1) {
      const line = this.#lines[index] ?? '';
      lines.push(line);
      bytes += sizeOf(line);
    }
    return { lines, offset: this.#dropped + index };
  }
}

function sizeOf(line: string): number {
  return line.length + bytesPerLine;
}
