export { checkCertificates } from './config/certificate-problems.ts';
export type { CertificateProblems } from './config/certificate-problems.ts';
export { configKeyNames } from './config/config-keys.ts';
export type { ConfigKey } from './config/config-keys.ts';
export type { Config } from './config/config-model.ts';
export type { Environment } from './config/config-sources.ts';
export { etcdEndpointFormat, maxSocketPathBytes } from './config/config-values.ts';
export type { ListenAddress } from './config/config-values.ts';
export {
  ConfigError,
  loadConfig,
  loadConfigWithoutMembership,
  loadSystemConfig,
} from './config/config.ts';
export { etcdTlsPathsOf } from './config/member-config.ts';
export {
  bracketIpv6,
  machineIdMismatchMessage,
  etcdClientConfigOf,
  hostAndPort,
  isEtcdLocation,
  leaveInProgressMessage,
  ports,
  readMembership,
  pendingRestorePath,
  restoreInterruptedMessage,
  roleMetadataKey,
  tlsPaths,
  serviceUrl,
} from './config/membership.ts';
export type { EtcdLocation, EtcdConnectionConfig, Membership } from './config/membership.ts';
export {
  sourceAddressFor,
  isOwnAddress,
  lostAddressMessage,
  currentListenAddress,
} from './config/own-address.ts';
export type { DaemonFlags } from './config/resolve-config.ts';
export type {
  ComponentContext,
  LiveConfigAndMachine,
  MachineRecordUpdater,
} from './config/running-config.ts';
export { readApiTls, readEtcdTls } from './config/tls-files.ts';
export { readBootId } from './machine/boot-id.ts';
export { readCapacity } from './machine/capacity.ts';
export { readSystemDetails } from './machine/system-details.ts';
export {
  podmanVersionReaders,
  readMachineAddress,
  detectMachineInfo,
  readMachineFeatures,
} from './machine/facts.ts';
export type { DetectedMachineInfo } from './machine/facts.ts';
export { readHaproxyVersion } from './machine/haproxy.ts';
export { advertisedApiUrl, certificateHostOfUrl } from './machine/advertised-url.ts';
export { readMissingSandboxFeatures, systemdVersionFromMaps } from './machine/sandbox-features.ts';
export { createClock } from './runtime/clock.ts';
export { errorCode } from './runtime/error-code.ts';
export { InotifyWatches } from './runtime/inotify-watches.ts';
export type { AddFileWatch } from './runtime/inotify-watches.ts';
export { runProgramOrThrow, systemctl } from './runtime/run-program.ts';
export { AssignmentFile } from './state-files/assignment-file.ts';
export {
  readFileIfPresent,
  syncDirectory,
  writeFileAtomically,
} from './state-files/atomic-file.ts';
export { prepareDirectories } from './state-files/directories.ts';
export { DuplicateIdMarkerFile } from './state-files/duplicate-machine-file.ts';
export { acquireInstanceLock, AlreadyRunningError } from './state-files/instance-lock.ts';
export type { InstanceLock } from './state-files/instance-lock.ts';
export { MachineLeaseFile } from './state-files/lease-file.ts';
export { writeMembership } from './state-files/membership-file.ts';
export { isDiskFullError } from './state-files/disk-full.ts';
export { openKeptUnitsFile, openNumberMapFile } from './state-files/map-files.ts';
export { recordFile, StateFile, StateFileDamagedError } from './state-files/state-file.ts';
export { EtcdIdentityFile } from './state-files/store-identity-file.ts';
