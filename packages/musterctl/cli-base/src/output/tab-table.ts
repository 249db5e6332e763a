/** The distance between two tab stops, in characters. */
const tabWidth = 8;

/**
 * Aligns columns with tabs, as fleetctl does. Scripts split these lines at runs of tabs. Each
 * column begins at the first tab stop after its predecessor's longest cell and one space.
 * @see Go's text/tabwriter with minwidth 0, tabwidth 8, padding 1 and padchar '\t'
 */
export function formatTabTable(rows: readonly (readonly string[])[]): string[] {
  const widths: number[] = [];
  for (const row of rows) {
    for (const [i, cell] of row.slice(0, -1).entries()) {
      widths[i] = Math.max(widths[i] ?? 0, stops(lengthOf(cell) + 1) * tabWidth);
    }
  }
  return rows.map((row) =>
    row
      .map((cell, i) => {
        if (i === row.length - 1) return cell;
        return cell + '\t'.repeat(stops((widths[i] ?? 0) - lengthOf(cell)));
      })
      .join(''),
  );
}

/** Returns the number of tab stops that cover a width. */
function stops(width: number): number {
  return Math.ceil(width / tabWidth);
}

/** Counts characters, not UTF-16 units. */
function lengthOf(cell: string): number {
  return Array.from(cell).length;
}
