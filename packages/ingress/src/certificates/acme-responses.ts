import type { HttpResponse } from '@muster/client/exchange';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields } from '@muster/core/text/json-fields';
import { AcmeError } from './issuers.ts';

/** Parses the JSON body of a response from the CA. @throws {AcmeError} if it is malformed */
export function parseAcmeResponse<T>(
  { body }: HttpResponse,
  what: string,
  read: (f: JsonFields) => T,
): T {
  const parsed = parseRecord(body, read);
  if (parsed.type === 'parsed') return parsed.record;
  throw new AcmeError(`the CA has sent no valid ACME ${what} (${parsed.problem})`);
}

/** Some CAs send null for a field that they could leave out. */
export function hasNonNullField(f: JsonFields, name: string): boolean {
  return f.has(name) && !f.isNull(name);
}

/** Returns the field `error` of an ACME order or challenge as text for a message. */
export function acmeErrorText(f: JsonFields): string | undefined {
  return hasNonNullField(f, 'error') ? readProblem(f.object('error')).phrase : undefined;
}

/** Reads a problem document (RFC 8555, section 6.7). */
function readProblem(f: JsonFields): { type: string | undefined; phrase: string } {
  const type = f.optionalText('type')?.replace('urn:ietf:params:acme:error:', '');
  const own = [hasNonNullField(f, 'detail') && f.text('detail'), type && `(${type})`];
  if (type === 'userActionRequired' && hasNonNullField(f, 'instance'))
    own.push(`and asks you to visit ${f.text('instance')}`);
  const parts = hasNonNullField(f, 'subproblems') ? f.objects('subproblems').map(readProblem) : [];
  const phrases = [own.filter(Boolean).join(' '), ...parts.map(({ phrase }) => phrase)];
  return { type, phrase: phrases.join('; ') };
}

/** Converts an HTTP error response of the CA to an `AcmeError`. */
export function errorFromResponse(answer: HttpResponse, now: number): AcmeError {
  const { status, body } = answer;
  const parsed = parseRecord(body, readProblem);
  const { type, phrase = '' } = parsed.type === 'parsed' ? parsed.record : {};
  const isLimit = status === 429 || type === 'rateLimited';
  const askedMs = isLimit || status === 503 ? parseRetryAfter(answer, now) : undefined;
  return new AcmeError(`the CA has answered with status ${status}${phrase && `: ${phrase}`}`, {
    type,
    retryAfterMs: askedMs ?? (isLimit ? 0 : undefined),
    isTransient: status >= 500,
    isNotFound: status === 404,
    isConflict: status === 409,
  });
}

/** Returns `Retry-After` in ms. A date counts from the CA's own time, since clocks may differ. */
export function parseRetryAfter({ headers }: HttpResponse, now: number): number | undefined {
  const text = headers['retry-after'] ?? '';
  if (/^\d+$/.test(text)) return Number(text) * 1000;
  const ms = Date.parse(text) - (Date.parse(headers.date ?? '') || now);
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}
