import type { Revision } from '@muster/core/model/unit';

/**
 * A position in the event stream. Without an index, the client has seen all events up to this
 * revision. With an index, it has seen the events of this revision only up to that index. The text
 * form is `REVISION` or `REVISION.INDEX`.
 */
export interface EventCursor {
  readonly revision: Revision;
  readonly index: number | null;
}

/** Returns null if the text is not a valid cursor. */
export function parseEventCursor(text: string): EventCursor | null {
  const parts = /^(\d{1,16})(?:\.(\d{1,9}))?$/.exec(text);
  if (parts?.[1] === undefined) return null;
  const revision = Number(parts[1]);
  if (!Number.isSafeInteger(revision)) return null;
  const index = parts[2] === undefined ? null : Number(parts[2]);
  return revision === 0 && index !== null ? null : { revision, index };
}

export function formatEventCursor({ revision, index }: EventCursor): string {
  return index === null ? String(revision) : `${revision}.${index}`;
}
