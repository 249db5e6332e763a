/**
 * Pure edits of a hosts file. A text has one character for each byte (`latin1`), so that foreign
 * lines are preserved in any encoding.
 */

/** A line whose names all end in `.muster`. */
interface OwnLine {
  readonly start: number;
  /** The offset just after the line's newline. */
  readonly end: number;
  /** The address and the names, with one space between them. */
  readonly entry: string;
}

export interface FilePatch {
  readonly position: number;
  readonly text: string;
}

/** The page size. An interrupted write ends at a page boundary, and glibc reads page by page. */
const pageBytes = 4096;

function ownLines(text: string): OwnLine[] {
  const found: OwnLine[] = [];
  for (let at = text.indexOf('.muster'); at >= 0;) {
    const start = text.lastIndexOf('\n', at) + 1;
    const end = text.indexOf('\n', at) + 1 || text.length;
    // `.` stops at a CR, so in a file with CR line ends a comment cannot hide the lines after it.
    const content = text.slice(start, end).replace(/#.*/, '');
    const [address = '', ...names] = content.match(/[^ \t\r\n]+/g) ?? [];
    if (names.length > 0 && names.every((name) => name.endsWith('.muster')))
      found.push({ start, end, entry: [address, ...names].join(' ') });
    at = text.indexOf('.muster', end);
  }
  return found;
}

/** Returns musterd's lines, without their newlines. */
export function musterLinesIn(text: string): string[] {
  return ownLines(text).map(({ entry }) => entry);
}

/** Whether the `.muster` lines equal `lines`. Spacing is ignored, because podman changes it. */
export function hasMusterLines(text: string, lines: readonly string[]): boolean {
  return musterLinesIn(text).join('\n') === lines.join('\n');
}

/**
 * Replaces musterd's lines. They come last, so that the operator's names for an address win. A
 * final line without a newline stays at the end, so that it need not be changed.
 */
export function replaceMusterLines(text: string, lines: readonly string[]): string {
  let others = '';
  let from = 0;
  for (const { start, end } of ownLines(text)) {
    others += text.slice(from, start);
    from = end;
  }
  others += text.slice(from);
  const at = others.lastIndexOf('\n') + 1;
  return others.slice(0, at) + lines.map((line) => `${line}\n`).join('') + others.slice(at);
}

/**
 * Replaces musterd's lines in a file that is written in place. Foreign lines never move, so that
 * neither a reader nor a crash finds one damaged.
 * @returns the new tail of the file, and blanks that overwrite musterd's old lines before it
 */
export function inPlacePatchesFor(
  text: string,
  lines: readonly string[],
): { tail: FilePatch; blanks: FilePatch[] } {
  const own = ownLines(text);
  let position = text.length;
  for (const { start, end } of own.toReversed()) {
    if (/[^ \n]/.test(text.slice(end, position))) break;
    position = start;
  }
  let tail = lines.length > 0 && position > 0 && text[position - 1] !== '\n' ? '\n' : '';
  for (const line of lines) {
    // Pad so that no line crosses a page boundary. A torn line would look like the operator's.
    const room = pageBytes - ((position + tail.length) % pageBytes);
    tail += `${line.length < room ? '' : blankLine(room)}${line}\n`;
  }
  const blanks = own
    .filter(({ start }) => start < position)
    .map(({ start, end }) => ({ position: start, text: blankLine(end - start) }));
  return { tail: { position, text: tail }, blanks };
}

const blankLine = (bytes: number): string => '\n'.padStart(bytes);

/**
 * Carries over an edit that was made to a file after musterd had replaced it. If the present file
 * was edited as well, only lines that were appended are carried over.
 */
export function mergeLateEdit(present: string, before: string, after: string): string {
  if (replaceMusterLines(present, []) === replaceMusterLines(before, [])) return after;
  if (!after.startsWith(before)) return present;
  return present + (present.endsWith('\n') ? '' : '\n') + after.slice(before.length);
}
