import { formatBytes } from '@muster/core';

export { escapeControls } from '@muster/core';

/** Cuts a text to `width` characters, of which the last is then `…`. */
export function shorten(text: string, width: number): string {
  if (text.length <= width) return text;
  return `${text.slice(0, width - 1).replace(/[\ud800-\udbff]$/, '')}…`;
}

/** Returns `1 unit` or `2 units`. */
export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** Like `formatBytes`, but a small size has a unit too, so that it is not taken for a count. */
export function sizeText(bytes: number): string {
  return bytes < 1024 ? `${bytes}B` : formatBytes(bytes);
}
