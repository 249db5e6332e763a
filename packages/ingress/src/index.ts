export { CertificateKeeper } from './certificates/certificate-keeper.ts';
export { createIssuers } from './certificates/create-issuers.ts';
export type { Issuers } from './certificates/issuers.ts';
export { LocalHaproxy } from './proxy/local-haproxy.ts';
export type { ProxyHost, StoredProxy } from './proxy/proxy-host.ts';
export { ProxyKeeper } from './proxy/proxy-keeper.ts';
export { connectOverTcp } from './proxy/reachability.ts';
