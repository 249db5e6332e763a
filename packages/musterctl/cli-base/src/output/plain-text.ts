import { formatBytes } from '@muster/core/text/quantities';

/** Cuts a text to `width` characters, of which the last is then `…`. */
export function shorten(text: string, width: number): string {
  if (text.length <= width) return text;
  return `${text.slice(0, width - 1).replace(/[\ud800-\udbff]$/, '')}…`;
}

/** Like `formatBytes`, but a small size has a unit too, so that it is not taken for a count. */
export function formatByteSize(bytes: number): string {
  return bytes < 1024 ? `${bytes}B` : formatBytes(bytes);
}

/** How many equal characters are shown before the first difference of two long values. */
const contextWidth = 20;

/** Shortens a value so that its first difference from the other one stays visible. */
export function excerptAroundDifference(value: string, other: string, width: number): string {
  const common = commonPrefixLength(value, other);
  const fits = Math.max(value.length, other.length) <= width;
  if (fits || common <= width - contextWidth) return shorten(value, width);
  return shorten(`…${value.slice(common - contextWidth)}`, width);
}

/** Returns how many items at the beginning of two lists are equal. */
export function commonPrefixLength(a: ArrayLike<string>, b: ArrayLike<string>): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}
