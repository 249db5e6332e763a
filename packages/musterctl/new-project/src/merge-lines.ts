import { diffArrays } from 'diff';

/** Adjacent lines that were removed or added. */
export interface Hunk {
  /** The index of the first removed line, or of the line before which the others are added. */
  readonly start: number;
  readonly removed: string[];
  readonly added: string[];
}

interface Merge {
  readonly text: string;
  /** The hunks that are left out, because the user has changed their lines. */
  readonly conflicts: readonly Hunk[];
}

export function hunksBetween(before: string, after: string): Hunk[] {
  return compare(linesOf(before), linesOf(after)).hunks;
}

/**
 * Makes the changes from `base` to `next` in `own`, the user's copy of `base`. It skips those that
 * `own` has already, so merging twice is like merging once.
 */
export function mergeLines(base: string, next: string, own: string): Merge {
  const [baseLines, ownLines] = [linesOf(base), linesOf(own)];
  const { kept } = compare(baseLines, ownLines);
  const present = new Set(ownLines);
  const dropped = new Set<number>();
  const inserted = new Map<number, string[]>();
  const conflicts: Hunk[] = [];

  for (const hunk of hunksBetween(base, next)) {
    const places = hunk.removed.map((_, index) => kept.get(hunk.start + index));
    const isAdded = hunk.added.filter(hasEffect).every((line) => present.has(line));
    const isEdited = hunk.removed.some((line, i) => hasEffect(line) && places[i] === undefined);
    const found = places.filter((place) => place !== undefined);
    const place = found[0] ?? placeAfterKeptLine(baseLines, kept, hunk.start);

    if (!isAdded) {
      if (isEdited || place === null) {
        conflicts.push(hunk);
        continue;
      }
      const lacking = hunk.added.filter((line) => !(/^\w+=/.test(line) && present.has(line)));
      inserted.set(place, [...(inserted.get(place) ?? []), ...lacking]);
    }
    for (const each of found) dropped.add(each);
  }

  const merged = ownLines.flatMap((line, index) => [
    ...(inserted.get(index) ?? []),
    ...(dropped.has(index) ? [] : [line]),
  ]);
  merged.push(...(inserted.get(ownLines.length) ?? []));
  if (dropped.size + inserted.size === 0) return { text: own, conflicts };
  const lineEnd = own.includes('\r\n') ? '\r\n' : '\n';
  return { text: merged.map((line) => line + lineEnd).join(''), conflicts };
}

export function linesOf(text: string): string[] {
  return text === '' ? [] : text.replace(/\r?\n$/, '').split(/\r?\n/);
}

function hasEffect(line: string): boolean {
  return !/^\s*(?:#|$)/.test(line);
}

/** Returns the index in the user's text for new lines, or null if their section is gone. */
function placeAfterKeptLine(
  base: readonly string[],
  kept: ReadonlyMap<number, number>,
  start: number,
): number | null {
  for (let index = start - 1; index >= 0; index -= 1) {
    const line = base[index] ?? '';
    const place = kept.get(index);
    // Blank lines and comments can match in another section.
    if (place !== undefined && hasEffect(line)) return place + 1;
    if (line.startsWith('[')) return null;
  }
  return 0;
}

/** `kept` maps the index of each unchanged line to its new index. */
function compare(before: string[], after: string[]): { hunks: Hunk[]; kept: Map<number, number> } {
  const hunks: Hunk[] = [];
  const kept = new Map<number, number>();
  let [from, to] = [0, 0];
  for (const { added, removed, value } of diffArrays(before, after)) {
    if (added || removed) {
      let hunk = hunks.at(-1);
      if (hunk === undefined || hunk.start + hunk.removed.length !== from) {
        hunk = { start: from, removed: [], added: [] };
        hunks.push(hunk);
      }
      hunk[added ? 'added' : 'removed'].push(...value);
    } else {
      for (const index of value.keys()) kept.set(from + index, to + index);
    }
    if (!added) from += value.length;
    if (!removed) to += value.length;
  }
  return { hunks, kept };
}
