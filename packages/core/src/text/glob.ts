/** A compiled glob, for matching against many names. */
export interface Glob {
  readonly pattern: string;
  /** The only name that matches a pattern without wildcards. Null for any other pattern. */
  readonly literal: string | null;
  readonly isMalformed: boolean;
  matches(name: string): boolean;
}

/** Matches one character of the name; a string matches itself. */
type Atom = string | ((character: string) => boolean);

/** The part of a pattern between two stars. */
type Chunk = readonly Atom[];

/**
 * Matches like Go's path.Match, which fleet used: `*`, `?`, `[a-z]`, `[^a-z]`, and `\` for quoting.
 * `*` and `?` do not match `/`. A malformed pattern matches nothing. `name` has to be ASCII, as all
 * unit names are.
 *
 * No pattern makes this slow: it takes at most one step for each pair of characters.
 */
export function globMatches(pattern: string, name: string): boolean {
  return compileGlob(pattern).matches(name);
}

export function compileGlob(pattern: string): Glob {
  const chunks = parseGlob(pattern);
  if (chunks === null) {
    return { pattern, literal: null, isMalformed: true, matches: () => false };
  }
  const [first = []] = chunks;
  const literal = chunks.length === 1 && first.every(isString) ? first.join('') : null;
  const matches = (name: string): boolean =>
    literal === null ? matchChunks(chunks, name) : name === literal;
  return { pattern, literal, isMalformed: false, matches };
}

/** Returns a pattern that matches only this name. */
export function escapeGlob(name: string): string {
  return name.replace(/[*?[\]\\]/g, '\\$&');
}

/** Splits a pattern at its stars, or returns null if it is malformed. A chunk can be empty. */
function parseGlob(pattern: string): Chunk[] | null {
  let atoms: Atom[] = [];
  const chunks: Chunk[] = [atoms];
  for (let at = 0; at < pattern.length; at += 1) {
    const character = pattern[at] ?? '';
    if (character === '*') {
      atoms = [];
      chunks.push(atoms);
    } else if (character === '?') {
      atoms.push((c) => c !== '/');
    } else if (character === '[') {
      const parsed = parseClass(pattern, at + 1);
      if (parsed === null) return null;
      atoms.push(parsed.atom);
      at = parsed.end;
    } else if (character === '\\') {
      at += 1;
      const quoted = pattern[at];
      if (quoted === undefined) return null;
      atoms.push(quoted);
    } else {
      atoms.push(character);
    }
  }
  return chunks;
}

/** Reads a class like `[a-z]`. `start` is the index after its `[`, `end` the index of its `]`. */
function parseClass(pattern: string, start: number): { atom: Atom; end: number } | null {
  const isNegated = pattern[start] === '^';
  // A member is a character or a range. Only after a backslash is `-` or `]` a character.
  const member = /(\\.|[^-\]\\])(?:-(\\.|[^-\]\\]))?/sy;
  member.lastIndex = isNegated ? start + 1 : start;
  const ranges: (readonly [low: string, high: string])[] = [];
  while (ranges.length === 0 || pattern[member.lastIndex] !== ']') {
    const [, low = '', high = low] = member.exec(pattern) ?? [];
    if (low === '') return null;
    ranges.push([low.slice(-1), high.slice(-1)]);
  }
  const atom = (c: string): boolean =>
    isNegated !== ranges.some(([low, high]) => low <= c && c <= high);
  return { atom, end: member.lastIndex };
}

/**
 * Finds the leftmost place for each chunk, and the end of the name for the last one. This needs no
 * backtracking.
 */
function matchChunks(chunks: readonly Chunk[], name: string): boolean {
  let at = 0;
  for (const [index, atoms] of chunks.entries()) {
    const isLast = index === chunks.length - 1;
    const limit = index > 0 ? endOfSegment(name, at) : at;
    let start = isLast ? Math.max(at, name.length - atoms.length) : at;
    while (start <= limit && !fits(atoms, name, start)) start += 1;
    if (start > limit || (isLast && start + atoms.length !== name.length)) return false;
    at = start + atoms.length;
  }
  return true;
}

function endOfSegment(name: string, from: number): number {
  const slash = name.indexOf('/', from);
  return slash === -1 ? name.length : slash;
}

function fits(atoms: readonly Atom[], name: string, at: number): boolean {
  if (at + atoms.length > name.length) return false;
  return atoms.every((atom, offset) => {
    const character = name[at + offset] ?? '';
    return isString(atom) ? atom === character : atom(character);
  });
}

function isString(atom: Atom): atom is string {
  return typeof atom === 'string';
}
