import { setImmediate } from 'node:timers/promises';

/** Masking a value such as `true` would garble the log. */
const minValueLength = 8;
/** A line such as the `{` of a key in JSON reveals nothing. */
const minLineLength = 4;
const textsPerTurn = 32;

/**
 * Returns what to mask for these values, longest first, so that no text breaks up one that contains
 * it. Each line of a value counts by itself, because tools indent or prefix what they print.
 */
export function textsToMask(values: readonly string[]): string[] {
  const lines = values
    .filter((value) => value.length >= minValueLength)
    .flatMap((value) => value.split(/[\r\n]/).map((line) => line.trim()))
    .filter((line) => line.length >= minLineLength);
  return [...new Set(lines)].sort((a, b) => b.length - a.length);
}

export async function maskTexts(output: string, texts: readonly string[]): Promise<string> {
  let masked = output;
  for (const [i, text] of texts.entries()) {
    masked = masked.replaceAll(text, '***');
    // A value with thousands of lines must not keep musterd from its other work.
    if ((i + 1) % textsPerTurn === 0) await setImmediate();
  }
  return masked;
}
