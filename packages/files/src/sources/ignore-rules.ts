import { decodeText } from '@muster/core/text/decode-text';

/** The rules of a `.musterignore`. */
export interface IgnoreRules {
  isLeftOut(this: void, path: string, isFolder: boolean): boolean;
  /** Checks whether a `!name` rule explicitly allows uploading a file that may be a secret. */
  isAllowed(path: string): boolean;
}

const inGit = /(?:^|\/)\.git(?:\/|$)/;

/** Checks for metadata files of the macOS Finder, which appear when a folder is merely viewed. */
export function isFinderMetadata(path: string): boolean {
  return /(?:^|\/)(?:\.DS_Store|\._[^/]*)$/.test(path);
}

/** @throws {TextEncodingError} */
export async function parseIgnoreRules(content: Uint8Array | null): Promise<IgnoreRules> {
  if (content === null)
    return {
      isLeftOut: (path, isFolder) => inGit.test(path) || (!isFolder && isFinderMetadata(path)),
      isAllowed: () => false,
    };
  const { default: ignore } = await import('ignore');
  const lines = decodeText(content).split(/\r\n|\r|\n/);
  const options = { ignorecase: false, allowRelativePaths: true };
  const all = ignore(options).add(lines);
  // Only `!` rules that name files can allow a secret. A broad rule like `!dist/**` cannot.
  const naming = ignore(options).add(lines.filter((line) => /^!.*[^/*\s][*\s]*$/.test(line)));
  return {
    isLeftOut: (path, isFolder) =>
      inGit.test(path) ||
      all.ignores(isFolder ? `${path}/` : path) ||
      (!isFolder && isFinderMetadata(path) && !naming.test(path).unignored),
    isAllowed: (path) => naming.test(path).unignored,
  };
}

/** Escapes a path so that it matches literally as a line of `.musterignore`. */
export function escapeIgnorePattern(path: string): string {
  return path.replace(/[\\*?[\]]|^[#!]| $/g, '\\$&');
}
