import { variableProblem } from '@muster/core/projects/project-variables';
import { TextEncodingError } from '@muster/core/runtime/errors';
import { decodeText } from '@muster/core/text/decode-text';

/*
 * This reader gives the values of the dotenv package, but refuses the lines of which dotenv
 * silently drops all or a part. No message quotes the file, because any part may be a password.
 */

interface Dotenv {
  readonly variables: Map<string, string>;
  readonly warnings: string[];
  /** The first line that cannot be read. The lines after it may be the rest of its value. */
  readonly refusal?: { readonly line: number; readonly problem: string };
}

interface Assignment {
  readonly name: string;
  readonly value: string;
  /** The quotation mark around the value, or '' if it has none. */
  readonly quote: string;
  readonly length: number;
}

const blankOrComment = /^[^\S\n]*(?:#.*)?\n/;
const nameAndSeparator = /^[^\S\n]*(?:export[ \t]+)?([\w.-]+)(?:[^\S\n]*=|:(?=[ \t]))([^\S\n]*)/;
const quotedValue = /^(['"`])((?:\\\1|(?!\1)[^])*)\1[^\S\n]*(?:#.*)?[\n\u2028\u2029]/;

export function readDotenv(content: Buffer): Dotenv {
  const found: Dotenv = { variables: new Map(), warnings: [] };
  let rest: string;
  try {
    rest = `${decodeText(content).replace(/\r\n?/g, '\n')}\n`;
  } catch (error) {
    if (!(error instanceof TextEncodingError)) throw error;
    const problem = 'is not text in UTF-8: save the file in that encoding';
    return { ...found, refusal: { line: error.line, problem } };
  }
  for (let line = 1; rest !== '';) {
    let length = blankOrComment.exec(rest)?.[0].length;
    if (length === undefined) {
      const assignment = readAssignment(rest);
      if (typeof assignment === 'string')
        return { ...found, refusal: { line, problem: assignment } };
      const { name, value } = assignment;
      const problem = variableProblem(name, value);
      if (problem !== null) return { ...found, refusal: { line, problem } };
      const doubts = doubtsAbout(assignment);
      if (found.variables.has(name)) doubts.push('replaces the value of an earlier line');
      for (const doubt of doubts) found.warnings.push(`${name} in line ${line} ${doubt}`);
      found.variables.set(name, value);
      length = assignment.length;
    }
    line += rest.slice(0, length).split('\n').length - 1;
    rest = rest.slice(length);
  }
  return found;
}

/** Reads the assignment at the start of the text, or returns what is wrong with it. */
function readAssignment(text: string): Assignment | string {
  const [start, name = '', space = ''] = nameAndSeparator.exec(text) ?? [];
  if (start === undefined)
    return 'is not NAME=VALUE: begin a comment with "#", and put a value of several lines in quotes';
  const rest = text.slice(start.length);
  if (/^['"`]/.test(rest)) {
    const [all, quote = '', inner = ''] = quotedValue.exec(rest) ?? [];
    if (all === undefined)
      return 'has a quote that is not closed at the end of the value: put the whole value in a kind of quotes that it does not contain';
    const value = quote === '"' ? inner.replaceAll('\\n', '\n').replaceAll('\\r', '\r') : inner;
    return { name, value, quote, length: start.length + all.length };
  }
  const line = rest.slice(0, rest.indexOf('\n'));
  if (/[\u2028\u2029]/.test(line))
    return 'has a Unicode line separator: remove it, or quote the value';
  const [value = '', comment] = line.split('#');
  if (comment !== undefined && !/\s$/.test(space + value))
    return 'has a "#" at which dotenv would cut the value: quote the value, or put a space before the comment';
  return { name, value: value.trim(), quote: '', length: start.length + line.length + 1 };
}

/** Describes where other readers, such as a shell or Next.js, would give another value. */
function doubtsAbout({ value, quote }: Assignment): string[] {
  const doubts: string[] = [];
  if (quote !== "'" && /\$[{(][A-Za-z_]|(?<!\w)\$[A-Z_]{2,}\b/.test(value))
    doubts.push('has a "$" that is not expanded: write the whole value, or use single quotes');
  if (quote === '"' && /\\["\\$t]/.test(value))
    doubts.push('keeps its backslashes, because only \\n and \\r are escapes');
  if (quote === '' && /^[“”„‘’]/.test(value))
    doubts.push('has typographic quotes, which stay in the value');
  return doubts;
}
