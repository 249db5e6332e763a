export const tablePage = 'docs/internals/architecture.md';

/** A row of the table "Features" on the architecture page, which explains how its entries are written. */
export interface Feature {
  readonly name: string;
  readonly sources: readonly string[];
  /** The tests that do not lie among the sources. */
  readonly tests: readonly string[];
}

/** Returns the entries of a cell, with `a/{b,c}` written out. */
function entriesOf(cell: string): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].flatMap(([, entry = '']) => {
    const [, folder, list] = /^(.*)\{(.*)\}$/.exec(entry) ?? [];
    return list === undefined ? [entry] : list.split(',').map((name) => folder + name.trim());
  });
}

export function parseFeatures(page: string): Feature[] {
  const section = page.split(/^## /m).find((text) => text.startsWith('Features\n')) ?? '';
  const [, , ...rows] = section.split('\n').filter((line) => line.startsWith('|'));
  if (rows.length === 0) throw new Error(`${tablePage} has no table below "## Features"`);
  return rows.map((row) => {
    const [, name, sources, tests] = /^\| `([a-z-]+)`[^|]*\|([^|]+)\|([^|]+)\|$/.exec(row) ?? [];
    if (name === undefined || sources === undefined || tests === undefined)
      throw new Error(`${tablePage}: write this row as | \`NAME\` | SOURCES | TESTS |: ${row}`);
    return { name, sources: entriesOf(sources), tests: entriesOf(tests) };
  });
}

/** Returns a file's path as the table writes it: `PACKAGE/PATH` without `src`, or else `./PATH`. */
export function tablePathOf(file: string): string {
  const [, name, rest] =
    /^packages\/(?:dev\/|musterctl\/)?([^/]+)\/(?:src\/)?(.+)$/.exec(file) ?? [];
  return name === undefined || rest === 'README.md' ? `./${file}` : `${name}/${rest}`;
}

/** An entry stands for a folder, for a file with or without its endings, or as `*.md` for an ending. */
export function entryCovers(entry: string, file: string): boolean {
  const path = tablePathOf(file);
  if (entry.startsWith('*')) return path.startsWith('./') && path.endsWith(entry.slice(1));
  return path === entry || path.startsWith(`${entry}/`) || path.startsWith(`${entry}.`);
}

/** Returns the features whose sources name the file most exactly. */
export function featuresOf(file: string, features: readonly Feature[]): Feature[] {
  const [longest] = features
    .flatMap(({ sources }) => sources.filter((entry) => entryCovers(entry, file)))
    .sort((a, b) => b.length - a.length);
  return features.filter(({ sources }) => longest !== undefined && sources.includes(longest));
}
