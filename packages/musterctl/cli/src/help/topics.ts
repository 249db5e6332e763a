import { manualTopic } from '@muster/core/runtime/manual';

/** Set by the build: `titles` of scripts/build/read-manual.mjs. */
declare const MUSTER_MANUAL_TITLES: string | undefined;

export interface PageTitle {
  /** The path below the repository's root. */
  readonly path: string;
  readonly title: string;
}

/** The folders in the order in which their pages get a name that several have. */
const folders = ['start', '', 'guides', 'runbooks', 'reference'];

/** Returns the pages that are built in, without their texts. */
export function builtInTitles(): PageTitle[] {
  return typeof MUSTER_MANUAL_TITLES === 'undefined' ? [] : JSON.parse(MUSTER_MANUAL_TITLES);
}

/** Returns a page's topic without its folder. */
export function shortTopic({ path }: PageTitle): string {
  return manualTopic(path).replace(/.*\//, '');
}

export function inReadingOrder<Page extends PageTitle>(pages: readonly Page[]): Page[] {
  const rank = ({ path }: Page): number =>
    folders.indexOf(manualTopic(path).replace(/\/?[^/]*$/, ''));
  return pages.toSorted((a, b) => rank(a) - rank(b) || shortTopic(a).localeCompare(shortTopic(b)));
}

export function singular(word: string): string {
  return word.replace(/s$/, '');
}

/** Returns the pages whose names end in one of these words, as `os-updates` does in `update`. */
export function pagesAbout<Page extends PageTitle>(
  pages: readonly Page[],
  words: readonly string[],
): Page[] {
  return inReadingOrder(pages).filter((page) =>
    words.some((word) => `-${singular(shortTopic(page))}`.endsWith(`-${singular(word)}`)),
  );
}

/** Returns an indented line for each page, with its topic after the prefix, and its title. */
export function topicLines(pages: readonly PageTitle[], prefix = ''): string {
  const width = Math.max(...pages.map(({ path }) => manualTopic(path).length));
  return pages
    .map(({ path, title }) => `  ${prefix}${manualTopic(path).padEnd(width)}  ${title}`)
    .join('\n');
}
