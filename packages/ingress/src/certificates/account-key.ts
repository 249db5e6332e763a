import { createHmac, createPublicKey, hash, sign } from 'node:crypto';
import type { ExternalAccount } from '@muster/core/routes/external-account';

/** Returns the public key as a JWK, with its fields in the order that RFC 7638 demands. */
function publicJwkOf(key: string): object {
  const { crv, kty, x, y } = createPublicKey(key).export({ format: 'jwk' });
  return { crv, kty, x, y };
}

export function accountThumbprint(key: string): string {
  return hash('sha256', JSON.stringify(publicJwkOf(key)), 'base64url');
}

/**
 * Returns the body of a request, signed with a P-256 key (RFC 8555, section 6.2).
 * @param header - `kid` is the URL of the account, or null before that is known
 * @param content - null makes it a POST-as-GET
 */
export function signAcmeRequest(
  key: string,
  { kid, ...header }: { readonly url: string; readonly nonce: string; readonly kid: string | null },
  content: object | null,
): string {
  const head = encode({ alg: 'ES256', ...header, ...(kid ? { kid } : { jwk: publicJwkOf(key) }) });
  const payload = content === null ? '' : encode(content);
  const signed = Buffer.from(`${head}.${payload}`);
  const signature = sign('sha256', signed, { key, dsaEncoding: 'ieee-p1363' });
  return JSON.stringify({ protected: head, payload, signature: signature.toString('base64url') });
}

/** Returns the field `externalAccountBinding` of a request to `url` (RFC 8555, section 7.3.4). */
export function signAccountBinding(key: string, account: ExternalAccount, url: string): object {
  const head = encode({ alg: 'HS256', kid: account.keyId, url });
  const payload = encode(publicJwkOf(key));
  const mac = createHmac('sha256', Buffer.from(account.hmacKey, 'base64url'));
  const signature = mac.update(`${head}.${payload}`).digest('base64url');
  return { protected: head, payload, signature };
}

function encode(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}
