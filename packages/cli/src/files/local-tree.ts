import type { Digest, Manifest } from '@muster/core/files';
import type { ReadContent } from '@muster/files';

/** The content of a source, as musterctl has read it. */
export interface LocalTree {
  readonly manifest: Manifest;
  /** The file may have changed since the manifest was made. */
  readonly read: ReadContent;
  /** The source as the unit file names it. A URL is without its query, which may hold a token. */
  readonly label: string;
  /** Where the source is on the disk or in the commit. Absent for a URL. */
  readonly path?: string;
  /** The keys under which the cluster remembers that a URL gave this tree. */
  readonly downloads?: readonly string[];
  /** A `LoadCredential=` or an `EnvironmentFile=` names it, so no plan shows its content. */
  readonly isCredential?: boolean;
}

export type LocalTrees = ReadonlyMap<Digest, LocalTree>;

/** A source cannot be brought along. */
export class SourceError extends Error {
  override readonly name: string = 'SourceError';
  /** Each is one sentence with the path and the remedy. */
  readonly reasons: readonly string[];

  constructor(...reasons: string[]) {
    super(reasons.join('\n'));
    this.reasons = reasons;
  }
}

/** Nothing has the path of a source. */
export class MissingSourceError extends SourceError {
  override readonly name = 'MissingSourceError';
}

/** Returns what the user calls a path of a tree, such as `../dist/bin/web`. */
export function pathIn(label: string, path: string): string {
  return path === '' ? label : `${label.replace(/\/+$/, '')}/${path}`;
}

export function changedText(label: string, path: string): string {
  return `${pathIn(label, path)} changed while it was read: run this again when nothing writes to it`;
}
