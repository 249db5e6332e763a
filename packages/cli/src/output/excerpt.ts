import { shorten } from './plain-text.ts';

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
