export { MachineCaches } from './caches/machine-caches.ts';
export type { MachineCache, PreviewRoom } from './caches/machine-caches.ts';
export { createCredentialController, credentialFetcher } from './credentials/create-controller.ts';
export { openCredentialFiles } from './credentials/credential-files.ts';
export { createBundleService } from './files/create-bundle-service.ts';
export type { BundleService } from './files/create-bundle-service.ts';
export { LocalBundleManager } from './files/machine-bundles.ts';
export { removeBundleStore, bundleStoreDirectory, listStoredBundles } from './files/store-files.ts';
export type {
  BundleTimestampsByDigest,
  MachineBundlesOptions,
  RemoteBundleReader,
} from './files/bundle-parts.ts';
export { assignedBundles, bundleDigestsInText, installedBundles } from './files/bundles-in-use.ts';
export { MachineEnvUpdater } from './machine-env-file.ts';
export { MountPointCleaner } from './mount-points.ts';
export { createHostsFileController } from './names/hosts-controller.ts';
export { removeNamesFromHostsFiles } from './names/write-names.ts';
export { UnitHealthProber } from './probes/machine-prober.ts';
export { createConfinementCheck, openBundleMountHost } from './unit-host.ts';
