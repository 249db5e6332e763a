import type { Revision } from '@muster/core/model/unit';
import { FleetError } from '../http/errors.ts';

/** Identifies a row of a listing. `machine` is '' except in a listing of states. */
export interface FleetRowKey {
  readonly name: string;
  readonly machine: string;
}

export interface PageToken {
  /** Number of rows on a page, 1 to 65,535. */
  readonly limit: number;
  /** The page number, from 1. It is capped at 65,535; later pages are found through `after`. */
  readonly page: number;
  /** muster's addition to fleet's tokens; null for a token without it. */
  readonly continued: {
    /** Id of the listing in the `FleetPagingCache`. */
    readonly listing: string;
    /** Revision of that listing. The next page must not come from an older snapshot. */
    readonly revision: Revision;
    /** The last row of the previous page. */
    readonly after: FleetRowKey;
  } | null;
}

export const listingIdLength = 8;
const maxUint16 = 0xffff;
const headBytes = 4;
const revisionBytes = 8;

/**
 * Encodes a token in fleet's format: limit and page as little-endian uint16, in padded URL-safe
 * base64. The id and the revision of the listing and the key of the last row follow.
 */
export function encodePageToken({ limit, page, continued }: PageToken): string {
  const head = Buffer.alloc(headBytes);
  head.writeUInt16LE(limit, 0);
  head.writeUInt16LE(Math.min(page, maxUint16), 2);
  const parts = [head];
  if (continued !== null) {
    const { listing, revision, after } = continued;
    const at = Buffer.alloc(revisionBytes);
    at.writeBigUInt64LE(BigInt(revision));
    parts.push(Buffer.from(listing, 'hex'), at, Buffer.from(`${after.name}/${after.machine}`));
  }
  return Buffer.concat(parts).toString('base64').replaceAll('+', '-').replaceAll('/', '_');
}

/**
 * @param values - all values of `nextPageToken` in the query, at least one
 * @param limit - the number of rows on a page of this server
 */
export function decodePageToken(values: readonly string[], limit: number): PageToken {
  const [value = ''] = values;
  if (values.length > 1) throw new FleetError(400, 'too many values for page token');
  const wrong = badBase64At(value);
  if (wrong !== null) throw new FleetError(400, `illegal base64 data at input byte ${wrong}`);
  const bytes = Buffer.from(value, 'base64url');
  if (bytes.length < headBytes)
    throw new FleetError(400, bytes.length === 0 ? 'EOF' : 'unexpected EOF');
  const page = bytes.readUInt16LE(2);
  if (bytes.readUInt16LE(0) !== limit) throw new FleetError(400, `token limit must be ${limit}`);
  if (page === 0) throw new FleetError(400, 'token page must be greater than zero');
  const continued = decodeContinued(bytes);
  if (continued !== null && !Number.isSafeInteger(continued.revision)) {
    throw new FleetError(400, 'token of another server');
  }
  return { limit, page, continued };
}

function decodeContinued(bytes: Buffer): PageToken['continued'] {
  const idEnd = headBytes + listingIdLength;
  if (bytes.length < idEnd + revisionBytes) return null;
  const listing = bytes.toString('hex', headBytes, idEnd);
  const revision = Number(bytes.readBigUInt64LE(idEnd));
  const [name = '', machine = ''] = bytes.toString('utf8', idEnd + revisionBytes).split('/');
  return { listing, revision, after: { name, machine } };
}

/** Returns the index of the first character that is invalid in padded URL-safe base64, or null. */
function badBase64At(value: string): number | null {
  const [good = ''] = /^[A-Za-z0-9_-]*/.exec(value) ?? [];
  const padding = '='.repeat((4 - (good.length % 4)) % 4);
  const isWhole = value === good + padding && good.length % 4 !== 1;
  return isWhole ? null : good.length;
}
