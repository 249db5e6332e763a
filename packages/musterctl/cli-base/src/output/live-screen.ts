/** Lines at the end of a terminal that are updated in place. */
export interface LiveScreen {
  draw(lines: readonly string[]): void;
  /** Stops updating. The last lines stay on the terminal. */
  close(): void;
}

const up = (lines: number): string => (lines === 0 ? '' : `\x1b[${lines}A`);
const wipeLine = '\x1b[2K';
const wipeBelow = '\x1b[J';
const wipeAll = '\x1b[2J\x1b[H';
/** Disables line wrapping, which would break the count of rows that a redraw has to erase. */
const noWrap = '\x1b[?7l';
const wrap = '\x1b[?7h';

/** Opens an area for redrawing. Lines that do not fit are replaced by "... and N more". */
export function openLiveScreen(out: NodeJS.WriteStream): LiveScreen {
  let shown: readonly string[] = [];
  let height = 0;
  const draw = (lines: readonly string[]): void => {
    const fitting = fitToScreenHeight(lines, out.rows);
    const text = fitting.map((line) => `\r${wipeLine}${line}\n`).join('');
    out.write(`${up(height)}${noWrap}${text}${wipeBelow}${wrap}`);
    shown = lines;
    height = fitting.length;
  };
  const onResize = (): void => {
    // Clear everything, because the resize has reflowed the old lines to unknown positions.
    out.write(wipeAll);
    height = 0;
    draw(shown);
  };
  out.on('resize', onResize);
  return { draw, close: () => void out.off('resize', onResize) };
}

/** Truncates lines to a terminal of `rows` rows (0 if unknown), leaving one for the cursor. */
export function fitToScreenHeight(lines: readonly string[], rows: number): readonly string[] {
  const available = Math.max(2, (rows > 0 ? rows : 24) - 1);
  if (lines.length <= available) return lines;
  const kept = lines.slice(0, available - 1);
  return [...kept, `... and ${lines.length - kept.length} more`];
}
