export {
  backdateCertificate,
  createAuthorities,
  firstServerIdentity,
  storeClusterAuthorities,
  issueCertificates,
  issueFirstServer,
  issueTemporaryRootCertificate,
} from './certificates.ts';
export type { TimedOrigin } from './certificates.ts';
export {
  createHostSigningRequest,
  createRouteAuthority,
  issueHostCertificate,
} from './host-certificates.ts';
export { createKey, fingerprintOf, nodeCrypto, publicKeyOf, sha256 } from './keys.ts';
export {
  anyMachineDnsName,
  apiPort,
  etcdUserOf,
  machineDnsName,
  serverName,
  serverUrl,
} from './names.ts';
export {
  assertSameRole,
  createToken,
  idOfToken,
  parseToken,
  readAuthorities,
  renderToken,
  roleAndProjectOf,
  describeRole,
  tokenId,
} from './tokens.ts';
export {
  certificateStartOf,
  certificateLifeMs,
  certificateExpiryOf,
  isBetterCertificate,
  isRenewalDue,
} from './validity.ts';
export { createSigningRequest, readSigningRequest } from './x509.ts';
