type Colour = 'green' | 'red' | 'yellow';

/** A table cell, with a colour if the text needs attention. */
export type TableCell = string | { readonly text: string; readonly colour: Colour };

const codes: Readonly<Record<Colour, number>> = { green: 32, red: 31, yellow: 33 };

/**
 * Pads the columns and separates them by two spaces.
 * @param header - null for a table without a header
 */
export function formatTable(
  header: readonly string[] | null,
  rows: readonly (readonly TableCell[])[],
  hasColour: boolean,
): string[] {
  const all = header === null ? rows : [header, ...rows];
  const widths: number[] = [];
  // Lists can have tens of thousands of rows. These plain loops take half the time of iterators.
  for (const row of all) {
    for (let i = 0; i < row.length; i += 1) {
      widths[i] = Math.max(widths[i] ?? 0, cellText(row[i] ?? '').length);
    }
  }
  return all.map((row) => {
    let line = '';
    for (let i = 0; i < row.length; i += 1) {
      const isLast = i === row.length - 1;
      line += paintCell(row[i] ?? '', isLast ? 0 : (widths[i] ?? 0), hasColour);
      if (!isLast) line += '  ';
    }
    return line.endsWith(' ') ? line.trimEnd() : line;
  });
}

export function cellText(cell: TableCell): string {
  return typeof cell === 'string' ? cell : cell.text;
}

/** Returns the text in its colour, padded to the width. */
export function paintCell(cell: TableCell, width: number, hasColour: boolean): string {
  const text = cellText(cell);
  if (typeof cell === 'string' || !hasColour) return text.padEnd(width);
  const padding = ' '.repeat(Math.max(0, width - text.length));
  return `\x1b[${codes[cell.colour]}m${text}\x1b[0m${padding}`;
}
