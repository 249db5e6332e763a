import { createHash } from 'node:crypto';
import { UnitFileSyntaxError } from '../runtime/errors.ts';
import { firstWordOnly } from '../text/hide-credentials.ts';
import { maxUnitFileBytes, optionSize } from './size-limits.ts';

/**
 * One line `name=value` of a unit file. If the value continues on further lines, it contains a
 * backslash and a newline for each line break, but no comment lines.
 */
export interface UnitOption {
  readonly section: string;
  readonly name: string;
  readonly value: string;
}

/** A unit file without comments, blank lines and empty sections. */
export interface UnitFile {
  /** Grouped by section. Sections and options are in the order of their first appearance. */
  readonly options: readonly UnitOption[];
}

interface LogicalLine {
  /** The number of the first physical line, counted from 1. */
  readonly line: number;
  readonly text: string;
}

/**
 * Parses a unit file like systemd 252. Lines that systemd would ignore with a warning are errors
 * here.
 * @throws {UnitFileSyntaxError}
 * @see systemd.syntax(7)
 */
export function parseUnitFile(text: string): UnitFile {
  const options: UnitOption[] = [];
  for (const { section, name, value } of optionsWithLineNumbers(text))
    options.push({ section, name, value });
  return { options: [...Map.groupBy(options, sectionOf).values()].flat() };
}

/**
 * Yields the options in the order of the file, each with its line number, from 1.
 * @throws {UnitFileSyntaxError} when the iteration reaches the error
 */
export function* optionsWithLineNumbers(
  text: string,
): Generator<UnitOption & { readonly line: number }> {
  let section: string | null = null;
  let size = 0;
  for (const logical of logicalLines(text)) {
    if (logical.text.startsWith('[')) {
      section = parseSectionHeader(logical);
    } else if (section === null) {
      const reason = `${excerpt(firstWordOnly(logical.text))} stands before the first section`;
      throw new UnitFileSyntaxError(logical.line, reason);
    } else {
      const { name, value } = parseAssignment(logical);
      size += optionSize({ name, value });
      refuseFarTooLarge(size, logical.line);
      yield { section, name, value, line: logical.line };
    }
  }
}

/** Stops parsing at twice the limit. Below that, `checkUnitFile` can report the actual size. */
function refuseFarTooLarge(size: number, line: number): void {
  if (size <= 2 * maxUnitFileBytes) return;
  const reason = `the unit file is too large; the maximum is ${maxUnitFileBytes} bytes without comments`;
  throw new UnitFileSyntaxError(line, reason);
}

/** Returns the normalised text. This is what muster hashes, stores, shows and gives to systemd. */
export function serializeUnitFile(file: UnitFile): string {
  return [...Map.groupBy(file.options, sectionOf)]
    .map(([section, options]) =>
      [`[${section}]`, ...options.map((option) => `${option.name}=${option.value}`), ''].join('\n'),
    )
    .join('\n');
}

/** Returns the SHA-1 of the normalised text in hex, the same hash as in fleet. */
export function hashUnitFile(file: UnitFile): string {
  return createHash('sha1').update(serializeUnitFile(file)).digest('hex');
}

/**
 * Returns all values of an option. Continued lines are joined by a space. Like in systemd, an empty
 * assignment removes the values before it.
 */
export function optionValues(file: UnitFile, section: string, name: string): string[] {
  let values: string[] = [];
  for (const option of file.options) {
    if (option.section !== section || option.name !== name) continue;
    const value = trimBlanks(option.value.replaceAll('\\\n', ' '));
    if (value === '') values = [];
    else values.push(value);
  }
  return values;
}

/** Returns the value of an option that can have only one: the last. Null if there is none. */
export function lastOption(file: UnitFile, section: string, name: string): string | null {
  return optionValues(file, section, name).at(-1) ?? null;
}

/** Whether a value is one of systemd's spellings of true. */
export function isSystemdTrue(value: string | null): boolean {
  return /^(?:1|yes|y|true|t|on)$/i.test(value ?? '');
}

/** Parses one of systemd's spellings of a boolean. Returns null for any other value. */
export function parseSystemdBoolean(value: string | null): boolean | null {
  if (isSystemdTrue(value)) return true;
  return /^(?:0|no|n|false|f|off)$/i.test(value ?? '') ? false : null;
}

/**
 * Checks an option that came as JSON, as in fleet's API, and not from a unit file. A newline in its
 * value could smuggle in other options, for example. Returns null if the option can be written to a
 * unit file and read again unchanged.
 */
export function whyOptionIsNotSerializable(option: UnitOption): string | null {
  if (isPlain(option)) return null;
  const where = `option ${excerpt(option.name)} in section ${excerpt(option.section)}`;
  const file = parseUnitFileOrError(serializeUnitFile({ options: [option] }));
  if (file instanceof UnitFileSyntaxError) return `${where}: ${file.reason}`;
  const [read, ...more] = file.options;
  const isSame =
    read?.section === option.section && read.name === option.name && read.value === option.value;
  return isSame && more.length === 0 ? null : `${where} cannot be written to a unit file unchanged`;
}

/** A fast path: options with only harmless characters need not be parsed. */
function isPlain({ section, name, value }: UnitOption): boolean {
  const areWords = /^[A-Za-z0-9-]+$/.test(section) && /^[A-Za-z0-9-]+$/.test(name);
  return areWords && /^(?:[!-[\]-~](?:[ -[\]-~]*[!-[\]-~])?)?$/.test(value);
}

const sectionOf = ({ section }: UnitOption): string => section;

/** Yields lines without comments and blank lines. Continued lines are joined. */
function* logicalLines(text: string): Generator<LogicalLine> {
  let parts: string[] = [];
  let first = 0;
  let last = 0;
  let size = 0;
  let start = text.startsWith('\uFEFF') ? 1 : 0;
  // The text is not split, because an array of millions of blank lines would take much memory.
  for (let number = 1, end = 0; start <= text.length; number += 1, start = end + 1) {
    end = text.indexOf('\n', start);
    if (end === -1) end = text.length;
    if (end === start && parts.length === 0) continue;
    const line = checkedLine(text.slice(start, end), number);
    if (isComment(line)) continue;
    if (parts.length === 0) [first, size] = [number, 0];
    refuseFarTooLarge(size, first);
    size += line.length + 1;
    last = number;
    parts.push(line);
    if (endsInBackslash(line)) continue;
    yield* logicalLine(parts, first, last);
    parts = [];
  }
  if (parts.length > 0) yield* logicalLine([...parts, ''], first, last);
}

/** Joins continued lines into one logical line. Yields nothing for a blank line. */
function* logicalLine(parts: readonly string[], line: number, lastLine: number) {
  const text = trimLogical(parts.join('\n'));
  if (text === '') return;
  // Normalising removes the trailing white space, so the next line would join this one.
  if (endsInBackslash(text)) {
    throw new UnitFileSyntaxError(lastLine, 'there is white space after the backslash at its end');
  }
  yield { line, text };
}

function checkedLine(raw: string, line: number): string {
  const text = raw.endsWith('\r') ? raw.slice(0, -1) : raw;
  if (text.includes('\0')) throw new UnitFileSyntaxError(line, 'it contains a NUL byte');
  // Half of a surrogate pair cannot be encoded in UTF-8. It would change when the file is written.
  if (/\p{Surrogate}/u.test(text))
    throw new UnitFileSyntaxError(line, 'it contains half a character');
  // For systemd a lone carriage return ends the line.
  if (text.includes('\r')) throw new UnitFileSyntaxError(line, 'it contains a carriage return');
  return text;
}

function parseSectionHeader({ line, text }: LogicalLine): string {
  const end = text.indexOf(']');
  if (end === -1) throw new UnitFileSyntaxError(line, `${excerpt(text)} has no closing "]"`);
  const section = text.slice(1, end);
  const rest = text.slice(end + 1);
  if (section === '') throw new UnitFileSyntaxError(line, 'the section has no name');
  if (section.includes('\n')) {
    throw new UnitFileSyntaxError(line, `section ${excerpt(section)} spans several lines`);
  }
  if (rest !== '') {
    throw new UnitFileSyntaxError(line, `garbage after section [${section}]: ${excerpt(rest)}`);
  }
  return section;
}

function parseAssignment({ line, text }: LogicalLine): { name: string; value: string } {
  const equals = text.indexOf('=');
  if (equals === -1) {
    throw new UnitFileSyntaxError(
      line,
      `${excerpt(firstWordOnly(text))} is not an option: it has no "="`,
    );
  }
  const name = trimBlanks(text.slice(0, equals));
  if (name === '') throw new UnitFileSyntaxError(line, `${excerpt(text)} has no name before "="`);
  if (/\s/.test(name)) {
    const reason = `${excerpt(firstWordOnly(name))} is not an option name: it contains white space (is a backslash missing at the end of the line above?)`;
    throw new UnitFileSyntaxError(line, reason);
  }
  return { name, value: trimBlanks(text.slice(equals + 1)) };
}

function isComment(line: string): boolean {
  const start = line[firstNonBlank(line)];
  return start === '#' || start === ';';
}

/** Two backslashes stand for one in the value, and do not continue the line. */
function endsInBackslash(line: string): boolean {
  let at = line.length;
  while (at > 0 && line[at - 1] === '\\') at -= 1;
  return (line.length - at) % 2 === 1;
}

/** Trims blanks, and removes a trailing continuation backslash if no further line follows. */
function trimLogical(text: string): string {
  let end = endBeforeBlanks(text, text.length);
  while (end > 0 && text[end - 1] === '\n') end = endBeforeBlanks(text, end - 2);
  return text.slice(Math.min(firstNonBlank(text), end), end);
}

function trimBlanks(text: string): string {
  const end = endBeforeBlanks(text, text.length);
  return text.slice(Math.min(firstNonBlank(text), end), end);
}

// As in systemd, only spaces and tabs are blanks. JavaScript's trim() removes many more.
function firstNonBlank(text: string): number {
  let at = 0;
  while (text[at] === ' ' || text[at] === '\t') at += 1;
  return at;
}

function endBeforeBlanks(text: string, end: number): number {
  let at = end;
  while (at > 0 && (text[at - 1] === ' ' || text[at - 1] === '\t')) at -= 1;
  return at;
}

function excerpt(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 57)}...` : text);
}

/** Parses a stored file. Null if it is missing or has a syntax error, which others report. */
export function tryParseUnitFile(text: string | null | undefined): UnitFile | null {
  const file = text == null ? null : parseUnitFileOrError(text);
  return file instanceof UnitFileSyntaxError ? null : file;
}

/** Like `parseUnitFile`, but it returns a syntax error instead of throwing it. */
export function parseUnitFileOrError(text: string): UnitFile | UnitFileSyntaxError {
  try {
    return parseUnitFile(text);
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return error;
    throw error;
  }
}
