// The simulation runs the part of musterd that reboots its machine.
export type { BootNotes } from './updates/boot-notes.ts';
export { SystemLoop } from './updates/system-loop.ts';
export { SystemState } from './updates/system-state.ts';
// It also runs the part that looks after a machine's trees.
export { MachineTrees } from './files/machine-trees.ts';
export type { TreeNotes, TreeParts, TreePeer } from './files/tree-parts.ts';
export { assignedTrees, treesAtPaths } from './files/trees-in-use.ts';
// It gives the leader's keeper of certificates a CA that counts.
export { CertificateKeeper } from './certificates/certificate-keeper.ts';
export type { Issuers } from './certificates/issuers.ts';
// It runs the keeper of the proxy on an HAProxy in memory.
export { ProxyKeeper } from './proxy/proxy-keeper.ts';
export type { ProxyHost, StoredProxy } from './proxy/proxy-host.ts';
// The benchmark of scale writes the files of a server.
export { urlOf } from './config/membership.ts';
export { LocalEtcd } from './servers/local-etcd.ts';
export { ownKey, saveCertificates } from './servers/own-certificates.ts';
export { writeMembership } from './state-files/membership-file.ts';
