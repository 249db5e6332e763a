import { TextEncodingError } from '@muster/core/runtime/errors';
import { describeFsError } from '@muster/core/runtime/file-problem';
import { decodeText } from '@muster/core/text/decode-text';
import { maxFileBytes } from '../disk/read-file.ts';
import type { FileSystemReader } from './file-tree.ts';
import type { DirectoryProblem, ProblemCallback } from './problems.ts';

/** Reads a text file. If that fails, it reports the problem and returns null. */
export function readTextOrReport(
  tree: FileSystemReader,
  path: string,
  report: ProblemCallback,
): string | null {
  try {
    const text = decodeText(tree.read(path, maxFileBytes));
    if (!text.startsWith('version https://git-lfs.')) return text;
    const message = 'it is a pointer of Git LFS: keep the file in git itself';
    report({ kind: 'invalid', path, line: 1, message });
  } catch (cause) {
    report(unreadableFileProblem(path, cause));
  }
  return null;
}

export function unreadableFileProblem(path: string, cause: unknown): DirectoryProblem {
  return cause instanceof TextEncodingError
    ? { kind: 'unreadable', path, line: cause.line, message: cause.reason }
    : { kind: 'unreadable', path, line: null, message: describeFsError(cause).text };
}
