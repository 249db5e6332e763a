import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { CredentialWrite } from '@muster/core/interfaces/discovery';
import { acmeAccountCredential, proxyCredentialPrefixes } from '@muster/core/model/credential';
import { routeHostProblem } from '@muster/core/model/route';
import { parseExternalAccount } from '@muster/core/routes/external-account';
import { parsePasswordFile } from '@muster/core/routes/password-file';
import { hostOfDirectives } from '@muster/core/routes/proxy-credentials';
import { routePasswordCredentials } from '@muster/core/routes/route-settings';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { parseKeyAndCertChain } from './own-certificate.ts';

type Content = Pick<CredentialWrite, 'value' | 'certificate'>;

const { issued, own, directives } = proxyCredentialPrefixes;

/**
 * Validates and normalises a value for a credential of the proxy. Other values pass unchanged.
 * @param now - in ms since the epoch
 * @throws {InvalidInputError}
 */
export function normalizeProxyCredential(name: string, value: Buffer, now: number): Content {
  const content = readContent(name, value, now);
  if (typeof content === 'string') throw new InvalidInputError(`${name} ${content}`);
  return content;
}

/**
 * Refuses a value that would lock everybody out of a route. The proxies check a value that was set
 * before a route named it.
 * @throws {InvalidInputError}
 */
export function assertValidRoutePasswords(
  { routes }: ClusterSnapshot,
  name: string,
  value: Uint8Array,
): void {
  if (!routePasswordCredentials(routes.values()).includes(name)) return;
  const users = parsePasswordFile(Buffer.from(value).toString());
  if (typeof users === 'string')
    throw new InvalidInputError(`${name} is the password file of RouteAuth=, but ${users}`);
}

function readContent(name: string, value: Buffer, now: number): Content | string {
  if (name.startsWith(issued))
    return `is set only by muster: set your own certificate as ${own}NAME, or remove this one to get a new one`;
  if (name.startsWith(directives)) return readDirectives(name, textOf(value));
  if (name === acmeAccountCredential) return readExternalAccount(textOf(value));
  if (!name.startsWith(own)) return { value };
  if (name === own) return `needs a name after the dot, as in ${own}shop`;
  const read = parseKeyAndCertChain(textOf(value), now);
  return typeof read === 'string'
    ? read
    : { value: Buffer.from(read.pem), certificate: read.certificate };
}

function readExternalAccount(text: string): Content | string {
  const account = parseExternalAccount(text);
  return typeof account === 'string' ? account : { value: Buffer.from(text) };
}

function readDirectives(name: string, text: string): Content | string {
  const host = hostOfDirectives(name);
  if (host !== null && routeHostProblem(host) !== null)
    return 'has to end with "global", "sections" or the host of a route in lower case';
  if (/(?![\t\n])[\p{Cc}\uFFFD]/u.test(text))
    return "is not text: give lines of HAProxy's configuration in UTF-8";
  return { value: Buffer.from(text) };
}

/** Decodes text, including what Windows programs write: a byte order mark, UTF-16 and CRLF. */
function textOf(value: Buffer): string {
  return decodeLeniently(value).replaceAll(/\r\n?/g, '\n');
}
