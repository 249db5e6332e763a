export { createCredentialKeeper, valueFetcher } from './credentials/create-keeper.ts';
export { openCredentialFiles } from './credentials/credential-files.ts';
export { MachineTrees } from './files/machine-trees.ts';
export { openTreeNotes, removeStore, storeDirectory, storedTrees } from './files/store-files.ts';
export type { TreeNotes, TreeParts, TreePeer } from './files/tree-parts.ts';
export { assignedTrees, installedTrees, mountedTrees, treesAtPaths } from './files/trees-in-use.ts';
export { HostsKeeper } from './names/hosts-keeper.ts';
export { podmanRunOf, removeNames, rootHostsOf } from './names/write-names.ts';
export { MachineProber } from './probes/machine-prober.ts';
