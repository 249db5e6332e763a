export { createCredentialController, credentialFetcher } from './credentials/create-controller.ts';
export { openCredentialFiles } from './credentials/credential-files.ts';
export { createTreeService } from './files/create-tree-service.ts';
export type { TreeService } from './files/create-tree-service.ts';
export { LocalTreeManager } from './files/machine-trees.ts';
export { removeTreeStore, treeStoreDirectory, listStoredTrees } from './files/store-files.ts';
export type {
  TreeTimestampsByDigest,
  MachineTreesOptions,
  RemoteTreeReader,
} from './files/tree-parts.ts';
export { assignedTrees, treeDigestsInText } from './files/trees-in-use.ts';
export { createIsolationController } from './isolation/isolation-controller.ts';
export type { IsolationController } from './isolation/isolation-controller.ts';
export { openIsolationFirewall } from './isolation/nftables.ts';
export { MachineEnvUpdater } from './machine-env-file.ts';
export { createHostsFileController } from './names/hosts-controller.ts';
export { removeNamesFromHostsFiles } from './names/write-names.ts';
export { UnitHealthProber } from './probes/machine-prober.ts';
export { createConfinementCheck, openTreeMountHost } from './unit-host.ts';
