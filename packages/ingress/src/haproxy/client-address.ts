import type { TrustedProxies } from '@muster/core/model/route';
import { isIpNetwork } from '@muster/core/options/networks';

/** The number of entries at the end of `X-Forwarded-For` in which the client is looked for. */
const maxHops = 4;

/** Declares an ACL for the clients in these networks. Without a valid one it matches nobody. */
export function networkAclLines(name: string, networks: readonly string[]): string[] {
  // Each network has its own line, because HAProxy reads at most 64 words in one.
  const lines = networks.filter(isIpNetwork).map((network) => `acl ${name} src ${network}`);
  return lines.length > 0 ? lines : [`acl ${name} always_false`];
}

/** Declares the frontend's ACL `trusted`, and requires the PROXY header from these senders. */
export function trustedConnectionLines(trusted: TrustedProxies | undefined): string[] {
  if (trusted === undefined) return [];
  const proxyProtocol = [
    // The unit's health check comes from the address that it connects to, and sends no header.
    'tcp-request connection set-var(sess.own) dst',
    'tcp-request connection expect-proxy layer4 if trusted !{ src,strcmp(sess.own) eq 0 }',
  ];
  const acl = networkAclLines('trusted', trusted.networks);
  return trusted.hasProxyProtocol ? [...acl, ...proxyProtocol] : acl;
}

/**
 * Returns the frontend's rules that replace the address of a trusted proxy with its client's, and
 * put the client's scheme into `txn.scheme`. They need the ACLs `trusted` and `relayed`.
 */
export function forwardedHeaderLines(): string[] {
  // Each rule changes `src`, so the walk from the right ends at the first untrusted address. An
  // entry that is no address ends it too, because a client may have written those before it.
  const walk = Array.from({ length: maxHops }, (_, hop) => `x-forwarded-for,-${hop + 1}`).flatMap(
    (entry) => [
      `http-request set-src ipv4(0.0.0.0) if trusted !relayed { req.hdr(${entry}) -m found } !{ req.hdr_ip(${entry}) -m found }`,
      `http-request set-src req.hdr_ip(${entry}) if trusted !relayed`,
    ],
  );
  const scheme = 'req.hdr(x-forwarded-proto,-1),lower';
  return [
    `http-request set-var(txn.scheme) ${scheme} if trusted !relayed { ${scheme} -m str http https }`,
    // `req.hdr_ip` reads `IPv4:port`, but not `[IPv6]:port`.
    "http-request replace-value x-forwarded-for '^[[]([0-9A-Fa-f:.]+)[]](:[0-9]+)?$' '\\1' if trusted !relayed",
    ...walk,
  ];
}
