/** A command line of bash up to the cursor. */
export interface ParsedBashLine {
  /** The words without quotes. The last one is at the cursor, and '' if it has not begun. */
  readonly words: readonly string[];
  /** The beginning of the last word, which bash keeps when it inserts a completion. */
  readonly kept: string;
  /** The quote that is open at the cursor, or ''. */
  readonly quote: '' | "'" | '"';
}

/** Word-break characters that bash keeps as a part of the next word, as in `$VAR` and `@host`. */
const prefixes = new Set(['$', '@']);

/**
 * Splits a simple command into words. It expands neither `~` nor variables.
 * @param breaks - the value of COMP_WORDBREAKS: at these characters bash begins a new part
 */
export function parseShellLine(line: string, breaks: string): ParsedBashLine {
  const words: string[] = [];
  let word = '';
  let kept = 0;
  let isOpen = false;
  let quote: ParsedBashLine['quote'] = '';
  for (let at = 0; at < line.length; at += 1) {
    const char = line.charAt(at);
    if (quote !== '' && char === quote) {
      quote = '';
      kept = word.length;
    } else if (quote === '' && (char === "'" || char === '"')) {
      quote = char;
      kept = word.length;
      isOpen = true;
    } else if (char === '\\' && canEscape(quote, line.charAt(at + 1))) {
      word += line.charAt((at += 1));
      isOpen = true;
    } else if (quote === '' && /\s/.test(char)) {
      if (isOpen) words.push(word);
      [word, kept, isOpen] = ['', 0, false];
    } else {
      word += char;
      isOpen = true;
      if (quote === '' && breaks.includes(char)) kept = word.length - (prefixes.has(char) ? 1 : 0);
    }
  }
  return { words: [...words, word], kept: word.slice(0, kept), quote };
}

/**
 * Quotes text that is inserted at the cursor.
 * @returns null if the text cannot stand inside the open quote
 */
export function quoteCompletion(text: string, quote: ParsedBashLine['quote']): string | null {
  switch (quote) {
    case "'":
      return text.includes("'") ? null : text;
    case '"':
      return text.replaceAll(/["$`\\]/g, String.raw`\$&`);
    case '':
      return text.replaceAll(/[^\w@%+=:,./~^-]/g, String.raw`\$&`);
  }
}

function canEscape(quote: ParsedBashLine['quote'], next: string): boolean {
  if (quote === "'") return false;
  return quote === '' || /["$`\\]/.test(next);
}
