import { isUtf8 } from 'node:buffer';

/** A line that systemd's `EnvironmentFile=` drops, or reads otherwise than dotenv or a shell. */
export interface EnvironmentFileFinding {
  readonly line: number;
  /** Null if the line has no evident name, because its text may then be a part of a secret. */
  readonly variable: string | null;
  /** A description of the problem and its remedy. It never quotes the file. */
  readonly problem: string;
  /** systemd prints the line, with its value, in the journal. */
  readonly isLogged: boolean;
}

const logged = {
  export: 'begins with "export", so systemd drops it and prints it in the log: remove that word',
  bom: 'begins with a byte order mark, so systemd drops it and prints it in the log: save the file as UTF-8 without BOM',
  name: 'has no valid name, so systemd drops it and prints it in the log: use only letters, digits and "_", begin with no digit, and quote a value of several lines',
  encoding:
    'is not UTF-8, so systemd rejects the file and prints the value in the log: save the file as UTF-8',
};

const misread = {
  nul: 'has a NUL byte, so systemd rejects the file: save it as UTF-8, not UTF-16',
  noAssignment:
    'has no "=", so systemd ignores it: write NAME=VALUE, and quote a value of several lines',
  continuedComment:
    'is a comment that ends with a backslash, so systemd before 254 ignores the next line too: remove the backslash',
  openQuote: 'has a quote that is not closed, so the rest of the file becomes its value: close it',
  comment:
    'has a comment that becomes a part of the value: give the comment its own line, or quote the whole value',
  afterQuote:
    'goes on after its closing quote, and systemd joins the parts: quote the whole value once',
  backslash: 'has a backslash that systemd removes: put the value in single quotes',
  escape:
    'has an escape that systemd does not turn into a line break: write real line breaks, or use single quotes to keep the backslash',
  backticks: 'has backticks that become a part of the value: use single quotes',
  reference:
    'has a variable or command that systemd does not expand: write its result, or use single quotes to keep the text',
};

/** Files are read as Latin-1, in which any bytes are valid. This is how UTF-8's mark looks then. */
const byteOrderMark = '\xef\xbb\xbf';
const lineBreak = /\r\n?|\n/;
/** Matches the start of a statement: a comment, or the text up to and with the first `=`. */
const statementStart = /[#;][^\r\n]*|[^ \t\r\n][^=\r\n]*=?/g;
/** A value is any number of quoted parts, and then an unquoted one, in which quotes are plain text. */
const quotedPart = /[ \t]*(?:'[^']*(')?|"(?:[^"\\]+|\\[^]?)*(")?)/y;
const unquotedPart = /(?:[^\\\r\n]+|\\[^]?)*/y;
/** The last line of a key in base64 looks like a name, followed by one or two equals signs. */
const base64End = /^(?:=|["'`]?\s*$)/;

interface WrittenValue {
  /** The quoted parts, each with its quotes. */
  readonly quoted: readonly string[];
  readonly hasOpenQuote: boolean;
  readonly unquoted: string;
  readonly end: number;
}

/** Checks a file against the syntax of `EnvironmentFile=` in systemd.exec(5). */
export function checkEnvironmentFile(content: Uint8Array): EnvironmentFileFinding[] {
  const text = Buffer.from(content).toString('latin1');
  if (text.includes('\0')) {
    const line = text.slice(0, text.indexOf('\0')).split(lineBreak).length;
    return [{ line, variable: null, problem: misread.nul, isLogged: false }];
  }
  const findings: EnvironmentFileFinding[] = [];
  let [line, counted] = [1, 0];
  for (const { start, from, value } of statementsIn(text)) {
    line += text.slice(counted, from).split(lineBreak).length - 1;
    counted = from;
    if (value === null) {
      const problem = whyLineIsIgnored(start);
      if (problem !== null) findings.push({ line, variable: null, problem, isLogged: false });
      continue;
    }
    const written = text.slice(from + start.length, value.end);
    const leak = whyLineIsLogged(start, written);
    const problem = leak ?? whyValueIsMisread(value);
    if (problem !== null)
      findings.push({
        line,
        variable: evidentName(start, written),
        problem,
        isLogged: leak !== null,
      });
  }
  return findings;
}

interface EnvironmentAssignment {
  /** The text before the `=`, which need not be a valid name. */
  readonly name: string;
  /** The name may be the end of an unquoted key, and so must not be shown. */
  readonly mayBeSecret: boolean;
  /** The range in bytes, without the final line break. */
  readonly from: number;
  readonly to: number;
}

/** Finds the assignments of a file as systemd does. */
export function readEnvironmentAssignments(content: Uint8Array): EnvironmentAssignment[] {
  const text = Buffer.from(content).toString('latin1');
  return [...statementsIn(text)].flatMap(({ start, from, value }) => {
    if (value === null) return [];
    const name = start.slice(0, -1).trimEnd();
    const written = text.slice(from + start.length, value.end);
    return {
      name,
      mayBeSecret: /[a-z]/.test(name) && base64End.test(written),
      from,
      to: value.end,
    };
  });
}

/** Yields each statement. A comment or a line without `=` has no value. */
function* statementsIn(
  text: string,
): Generator<{ start: string; from: number; value: WrittenValue | null }> {
  let match = matchFrom(statementStart, text, 0);
  while (match !== null) {
    const [start] = match;
    const afterStart = match.index + start.length;
    const isAssignment = !/^[#;]/.test(start) && start.slice(1).endsWith('=');
    const value = isAssignment ? readValue(text, afterStart) : null;
    yield { start, from: match.index, value };
    match = matchFrom(statementStart, text, value?.end ?? afterStart);
  }
}

function matchFrom(pattern: RegExp, text: string, position: number): RegExpExecArray | null {
  pattern.lastIndex = position;
  return pattern.exec(text);
}

function readValue(text: string, from: number): WrittenValue {
  const quoted: string[] = [];
  let [position, hasOpenQuote] = [from, false];
  for (;;) {
    const part = matchFrom(quotedPart, text, position);
    if (part === null) break;
    quoted.push(part[0].trimStart());
    hasOpenQuote = (part[1] ?? part[2]) === undefined;
    position += part[0].length;
  }
  const unquoted = matchFrom(unquotedPart, text, position)?.[0] ?? '';
  return { quoted, hasOpenQuote, unquoted, end: position + unquoted.length };
}

function whyLineIsIgnored(line: string): string | null {
  const text = line.replace(byteOrderMark, '');
  if (/^[#;]/.test(text)) return text.endsWith('\\') ? misread.continuedComment : null;
  return text === '' ? null : misread.noAssignment;
}

function whyLineIsLogged(start: string, value: string): string | null {
  if (!isUtf8(Buffer.from(start + value, 'latin1'))) return logged.encoding;
  if (/^[A-Za-z_]\w*[ \t]*=$/.test(start)) return null;
  if (start.startsWith(byteOrderMark)) return logged.bom;
  return /^export[ \t]/.test(start) ? logged.export : logged.name;
}

function whyValueIsMisread({ quoted, hasOpenQuote, unquoted }: WrittenValue): string | null {
  if (hasOpenQuote) return misread.openQuote;
  if (/[ \t]#/.test(unquoted)) return misread.comment;
  const parts = [...quoted, unquoted.trim()].filter((part) => part !== '');
  if (parts.length > 1) return misread.afterQuote;
  const [value = ''] = parts;
  if (value.startsWith("'")) return null;
  if (unquoted.includes('\\')) return misread.backslash;
  if (value.startsWith('`')) return misread.backticks;
  const unescaped = value.replace(/\\[\\$]/g, ' ');
  if (/\\[nr]/.test(unescaped)) return misread.escape;
  // A dollar sign within a word is more likely a part of a password or a hash.
  return /\$[{(][A-Za-z_]|(?<!\w)\$[A-Z_]{2,}\b/.test(unescaped) ? misread.reference : null;
}

function evidentName(start: string, value: string): string | null {
  if (base64End.test(value)) return null;
  const pattern = /^(?:export[ \t]+)?([\w.-]{1,64})[ \t]*=$/;
  return pattern.exec(start.replace(byteOrderMark, ''))?.[1] ?? null;
}
