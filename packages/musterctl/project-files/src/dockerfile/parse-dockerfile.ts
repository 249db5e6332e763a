export interface DockerfileInstruction {
  /** In upper case. */
  readonly keyword: string;
  /** The leading words such as `--from=build`, without their quotes. */
  readonly flags: readonly string[];
  /** The text after the flags, with continuation lines joined and without heredoc bodies. */
  readonly rest: string;
  /** The line on which the instruction begins, counted from 1. */
  readonly line: number;
}

interface ScannedInstruction extends DockerfileInstruction {
  /** The lines of its heredocs, each with the one that ends it. */
  readonly heredocLines: readonly string[];
  /** For each flag, the offsets in the file of its characters and of the blank after it. */
  readonly flagOffsets: readonly (readonly number[])[];
}

const word = String.raw`(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|\S)+`;

/** Splits a Dockerfile into instructions as Docker does. It does not check them. */
export function parseDockerfile(text: string): DockerfileInstruction[] {
  return scanDockerfile(text).map(({ keyword, flags, rest, line }) => ({
    keyword,
    flags,
    rest,
    line,
  }));
}

/** Removes `--link`, which podman 5 refuses, from COPY and ADD. All lines keep their numbers. */
export function withoutLinkFlags(text: string): string {
  const removed = new Set(
    scanDockerfile(text)
      .filter(({ keyword }) => keyword === 'COPY' || keyword === 'ADD')
      .flatMap(({ flags, flagOffsets }) =>
        flagOffsets.filter((_, i) => /^--link(?:=true|=false)?$/i.test(flags[i] ?? '')).flat(),
      ),
  );
  return text.replace(/./g, (character, offset: number) => (removed.has(offset) ? '' : character));
}

export function scanDockerfile(text: string): ScannedInstruction[] {
  const lines = [...text.matchAll(/(?<=^\uFEFF|^(?!\uFEFF)|\n)[^\n]*/g)];
  const contents = lines.map(([content]) => content.replace(/\r+$/, ''));
  const continuation = escapeOf(contents) === '`' ? /(?<!`)`[ \t]*$/ : /(?<!\\)\\[ \t]*$/;
  const instructions: ScannedInstruction[] = [];

  for (let next = 0; next < lines.length;) {
    let joined = '';
    let line = 0;
    const offsets: number[] = [];
    while (next < lines.length) {
      const content = contents[next] ?? '';
      const start = lines[next++]?.index ?? 0;
      if (/^\s*(?:#|$)/.test(content)) continue;
      line ||= next;
      const piece = content.replace(continuation, '');
      joined += piece;
      for (let i = 0; i < piece.length; i++) offsets.push(start + i);
      if (piece === content) break;
    }
    if (joined.trim() === '') continue;

    const parts = splitInstruction(joined, offsets);
    const end = endOfHeredocs(parts, contents, next);
    instructions.push({ ...parts, line, heredocLines: contents.slice(next, end) });
    next = end;
  }
  return instructions;
}

/** Returns the words of an instruction's JSON or shell form, without quotes. */
export function argumentsOf(rest: string): string[] {
  return jsonFormOf(rest) ?? (rest.match(new RegExp(word, 'g')) ?? []).map(unquote);
}

/** A parser directive counts only before the first line that is not one. */
function escapeOf(lines: readonly string[]): string | undefined {
  for (const line of lines) {
    const [, name, value] = /^\s*#\s*(syntax|check|escape)\s*=\s*(\S)/i.exec(line) ?? [];
    if (name === undefined || name.toLowerCase() === 'escape') return value;
  }
  return undefined;
}

function splitInstruction(
  joined: string,
  offsets: readonly number[],
): Omit<ScannedInstruction, 'line' | 'heredocLines'> {
  const [first, ...words] = joined.matchAll(new RegExp(`${word}\\s?`, 'g'));
  const firstOther = words.find(([each]) => !each.startsWith('--'));
  const flags = firstOther === undefined ? words : words.slice(0, words.indexOf(firstOther));
  return {
    keyword: first?.[0].trim().toUpperCase() ?? '',
    flags: flags.map(([each]) => unquote(each.trim())),
    flagOffsets: flags.map(({ 0: each, index }) => offsets.slice(index, index + each.length)),
    rest: joined.slice(firstOther?.index ?? joined.length).trim(),
  };
}

/** Returns the index of the first line after the heredocs that an instruction opens. */
function endOfHeredocs(
  { keyword, rest }: Pick<DockerfileInstruction, 'keyword' | 'rest'>,
  lines: readonly string[],
  start: number,
): number {
  if (!/^(?:ONBUILD\s+)?(?:RUN|COPY|ADD)\s/i.test(`${keyword} ${rest}`)) return start;
  let next = start;
  for (const each of rest.match(new RegExp(`(?:\\d*<<-?\\s+)?${word}`, 'g')) ?? []) {
    const [, dash, written] = /^\d*<<(-?)\s*([^<]+)$/.exec(each) ?? [];
    if (written === undefined) continue;
    const name = unquote(written);
    const last = lines.findIndex(
      (line, i) => i >= next && (dash === '' ? line : line.replace(/^\t+/, '')) === name,
    );
    // Without its last line it is no heredoc, but perhaps a shift such as `$((1 << 2))`.
    if (last >= 0) next = last + 1;
  }
  return next;
}

function jsonFormOf(rest: string): string[] | undefined {
  try {
    const value: unknown = JSON.parse(rest);
    return Array.isArray(value) ? value.map(String) : undefined;
  } catch {
    return undefined;
  }
}

function unquote(text: string): string {
  return text.replace(/"((?:\\.|[^"\\])*)"|'([^']*)'|\\(\w)/g, '$1$2$3');
}
