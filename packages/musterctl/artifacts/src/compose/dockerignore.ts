import { posix } from 'node:path';

interface Rule {
  /** The pattern without a leading `!`, relative to the context. */
  readonly text: string;
  readonly pattern: RegExp;
  readonly isException: boolean;
}

/**
 * Parses a `.dockerignore`. Unlike those of git, its patterns all begin at the top of the context,
 * and an exception can bring back a file from an ignored folder.
 * @returns whether an entry is left out. A folder is only if nothing inside it can be brought back.
 * @throws {SyntaxError} for a pattern with an invalid character class
 */
export function parseDockerignore(content: string): (path: string, isFolder: boolean) => boolean {
  const rules = content
    .replace(/^\uFEFF/, '')
    .split('\n')
    .filter((line) => !line.startsWith('#') && line.trim() !== '')
    .map((line) => ruleOf(line.trim()));

  return (path, isFolder) => {
    const last = rules.findLastIndex(({ pattern }) => pattern.test(path));
    if (rules[last]?.isException !== false) return false;
    return !isFolder || !rules.slice(last + 1).some((rule) => mayMatchBelow(rule, path));
  };
}

function ruleOf(line: string): Rule {
  const isException = line.startsWith('!');
  const text = posix.normalize(line.slice(isException ? 1 : 0).trim()).replace(/^\/|\/$/g, '');
  const source = text.replace(/\*\*\/?|\[[^\]]+\]|\\?./g, (token, at: number) => {
    // Docker compares a plain text after a leading `**`, as in `**.md`, with the end of the path.
    if (token === '**' && /^\*\*[^*?[\\]*$/.test(text)) return '.*';
    if (token.startsWith('**')) return at + token.length === text.length ? '.*' : '(?:.*/)?';
    if (token === '*') return '[^/]*';
    if (token === '?') return '[^/]';
    if (token.length > 2) return token;
    return RegExp.escape(token.slice(-1));
  });

  // A pattern that matches a folder also matches all that is inside it.
  return { text, isException, pattern: new RegExp(`^${source}(?:/|$)`, 's') };
}

function mayMatchBelow({ text, isException }: Rule, folder: string): boolean {
  const fixedStart = text.replace(/[*?[\\].*/, '');
  if (!isException) return false;
  return (
    fixedStart.startsWith(`${folder}/`) ||
    (fixedStart !== text && `${folder}/`.startsWith(fixedStart))
  );
}
