export type { ClusterAuthServices, EtcdAccessHooks } from './http/cluster-access.ts';
export { findClusterProblems } from './problems/find-problems.ts';
export { revokeCertificates } from './access/revoke.ts';
export { createPeers, peerKeepAliveMs } from './http/peers.ts';
export { HttpError } from './http/http-error.ts';
export type { Peers, TlsMaterial } from './http/peers.ts';
export { formatListenAddress } from './listen/listen-address.ts';
export type { InheritedSocket } from './listen/listener.ts';
export type { ApiMetricsObserver } from './http/request-observer.ts';
export { createApiServer } from './server.ts';
export type { ApiServer, ApiServerOptions } from './server.ts';
export { beginRebalance } from './cluster/write-rebalance.ts';
export type { UnitCommandRequest } from './runs/run-own-command.ts';
export { requestUnitMove } from './machines/move-unit.ts';
export { forgetMachine } from './machines/write-losses.ts';
export { writeCordon, requestDrain } from './machines/write-maintenance.ts';
export { planUnits } from './units/explain-units.ts';
export { destroyUnits } from './units/destroy-units.ts';
export { writeUnits } from './units/write-units.ts';
export { renderCredentialRestarts } from './credentials/render-credentials.ts';
export { setCredential, undoCredential } from './credentials/write-credential.ts';
export { applyProject, planProject } from './projects/apply-project.ts';
export { undoFailedRevisions } from './projects/atomic-undo.ts';
export { retryFailedChange } from './rolling-updates/retry-change.ts';
export { waitForUnits } from './units/wait.ts';
export { renderRollout } from './projects/render-projects.ts';
export { renderOsUpdates } from './updates/render-updates.ts';
export { requestReboot } from './updates/write-reboot.ts';
export { writeUpdateGroup } from './updates/write-group.ts';
export { rankReplicasForUpload } from './files/holders.ts';
export { storeAndReplicateBundle } from './files/keep-bundle.ts';
export { collectCopyTraffic } from './use/collect-traffic.ts';
export { collectUsage } from './use/collect-usage.ts';
export type {
  BackupStorageClaimer,
  BackupStreamFactory,
  LocalEtcdStatusApi,
  ServerHealthSource,
  TestWebhookSender,
} from './http/context.ts';
export type { MachineInOutage } from './http/peers.ts';
export { actOnPackageRollout } from './updates/write-packages.ts';
export { writePackageSkips } from './updates/write-skips.ts';
export type { DataMachines } from './data/machines.ts';
export { cancelDataOperation, requestDataOperation } from './data/request-operation.ts';
export { runDataOperations } from './data/run-operations.ts';
export { syncBackupSecrets } from './credentials/backup-secrets.ts';
