export { Agent } from './agent.ts';
export type { AgentObserver } from './act/observer.ts';
export { AssignmentCache } from './outages/assignment-cache.ts';
export { waitForUnitsAtShutdown } from './outages/machine-shutdown.ts';
export type { ShutdownWaitResult } from './outages/machine-shutdown.ts';
export { OfflineStart, offlineStartBlocker } from './outages/offline-start.ts';
export type { CredentialDiskStore, FetchCredentialValue } from './credentials/local-credentials.ts';
export { CredentialInstaller } from './credentials/credential-controller.ts';
export { credentialFetcherForEtcd } from './credentials/local-credentials.ts';
export { AddressRecordWatcher } from './act/own-addresses.ts';
export { KeptUnitFileCollector } from './outages/kept-files.ts';
export { MachineNoteKeeper } from './outages/note-keeper.ts';
export { checkConfinedUnit } from './prepare/confinement.ts';
export type { ConfinedHostClashCheck } from './prepare/confinement.ts';
export { resolveUnitBundlePaths } from './prepare/placed-unit.ts';
export { wouldKeepAfterRestore } from './decide/kept.ts';
export type { ProxyConfigUpdater, LocalProxyUnitState, ProxyStart } from './prepare/proxy.ts';
export type { UnitDataHost } from './prepare/unit-data.ts';
export type {
  LocalDataState,
  StartMarkerStore,
  StorageAnswer,
  StorageProbe,
} from './prepare/empty-start-guard.ts';
