import { maxUnitsPerRequest } from '@muster/core/unit-file/size-limits';
import { UsageError } from './errors.ts';

/**
 * Expands `{1..5}`, `{01..10}` (which keeps the width) and `{a,b}` as bash does. This is for
 * arguments in quotes, and for shells that do not expand them.
 */
export function expandBraces(argument: string): string[] {
  const expanded: string[] = [];
  const waiting = [argument];
  for (let text = waiting.pop(); text !== undefined; text = waiting.pop()) {
    const parts = /^(.*?)\{([^{}]*(?:\.\.|,)[^{}]*)\}(.*)$/s.exec(text);
    const words = parts?.[2] === undefined ? null : braceWords(parts[2]);
    if (parts === null || words === null) {
      expanded.push(text);
      continue;
    }
    const [, before = '', , after = ''] = parts;
    if (expanded.length + waiting.length + words.length > maxUnitsPerRequest) {
      throw new UsageError(`"${argument}" stands for more than ${maxUnitsPerRequest} names`);
    }
    for (const word of words.toReversed()) waiting.push(`${before}${word}${after}`);
  }
  return expanded;
}

/** Returns the words that braces stand for, or null if the braces are part of the name. */
function braceWords(inside: string): string[] | null {
  const range = /^(\d{1,9})\.\.(\d{1,9})$/.exec(inside);
  if (range === null) return inside.includes(',') ? inside.split(',') : null;
  const [, from = '', to = ''] = range;
  const [first, last] = [Number(from), Number(to)];
  const step = first <= last ? 1 : -1;
  const count = Math.abs(last - first) + 1;
  if (count > maxUnitsPerRequest)
    throw new UsageError(`"{${inside}}" stands for more than ${maxUnitsPerRequest} names`);
  const isPadded = /^0\d/.test(from) || /^0\d/.test(to);
  const width = isPadded ? Math.max(from.length, to.length) : 0;
  return Array.from({ length: count }, (_, i) => String(first + i * step).padStart(width, '0'));
}
