export {
  joinCluster,
  renewCertificate,
  urlOfAddress,
  WrongClusterError,
} from './client/join-cluster.ts';
export { createAuthorities, foundCluster, issueFirstServer } from './trust/certificates.ts';
export { createKey, expiryOf, fingerprintOf, isRenewalDue } from './trust/keys.ts';
export { apiPort, etcdUserOf, serverName, serverUrl } from './trust/names.ts';
export { createToken, idOfToken, parseToken } from './trust/tokens.ts';
export type { Applicant, Credentials, HolderBody, TokenBody } from './v1/access-types.ts';
