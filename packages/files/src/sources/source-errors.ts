/** A source of files cannot be read, or is not allowed in a bundle. */
export class FileSourceError extends Error {
  override readonly name: string = 'FileSourceError';
  /** One sentence for each problem, with the path and the remedy. */
  readonly reasons: readonly string[];

  constructor(...reasons: string[]) {
    super(reasons.join('\n'));
    this.reasons = reasons;
  }
}

/** The path of a source does not exist. */
export class MissingSourceError extends FileSourceError {
  override readonly name = 'MissingSourceError';
}

export function tooLargeError(label: string, limit: string): FileSourceError {
  return new FileSourceError(`${label} has more than ${limit}: divide it`);
}

/** Joins a source's label and a path in its bundle for messages, as in `../dist/bin/web`. */
export function displayPath(label: string, path: string): string {
  return path === '' ? label : `${label.replace(/\/+$/, '')}/${path}`;
}

export function changedWhileReadMessage(label: string, path: string): string {
  return `${displayPath(label, path)} changed while it was read: run this again when nothing writes to it`;
}
