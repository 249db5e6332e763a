import { messageOf } from './errors.ts';

/** The reason why a file could not be read or written. */
interface FileProblem {
  /** A code of errno(3), such as `ENOENT`; '' for any other error. */
  readonly code: string;
  /** A short description of the error, without the file name. */
  readonly text: string;
}

/** @param cause - an error of node:fs, such as `ENOENT: no such file or directory, open 'x'` */
export function describeFsError(cause: unknown): FileProblem {
  const message = messageOf(cause);
  const [, code = '', text = message] = /^(E[A-Z0-9]+): ([^,]+)/.exec(message) ?? [];
  return { code, text };
}
