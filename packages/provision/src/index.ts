export { createCredentialController, credentialFetcher } from './credentials/create-controller.ts';
export { openCredentialFiles } from './credentials/credential-files.ts';
export { leadEncryption } from './encryption/encryption-leader.ts';
export { createTunnelController } from './encryption/tunnel-controller.ts';
export type { TunnelController } from './encryption/tunnel-controller.ts';
export { openTunnelHost } from './encryption/tunnel-host.ts';
export { createBundleService } from './files/create-bundle-service.ts';
export type { BundleService } from './files/create-bundle-service.ts';
export { LocalBundleManager } from './files/machine-bundles.ts';
export { removeBundleStore, bundleStoreDirectory, listStoredBundles } from './files/store-files.ts';
export type {
  BundleTimestampsByDigest,
  MachineBundlesOptions,
  RemoteBundleReader,
} from './files/bundle-parts.ts';
export { assignedBundles, bundleDigestsInText } from './files/bundles-in-use.ts';
export { createFirewallController } from './firewall/firewall-controller.ts';
export type { FirewallController } from './firewall/firewall-controller.ts';
export { openFirewallHost, readOwnAddresses } from './firewall/firewall-host.ts';
export { watchUfw } from './firewall/ufw-watch.ts';
export { createIsolationController } from './isolation/isolation-controller.ts';
export type { IsolationController } from './isolation/isolation-controller.ts';
export { openIsolationFirewall } from './isolation/nftables.ts';
export { MachineEnvUpdater } from './machine-env-file.ts';
export { createHostsFileController } from './names/hosts-controller.ts';
export { removeNamesFromHostsFiles } from './names/write-names.ts';
export { UnitHealthProber } from './probes/machine-prober.ts';
export { createConfinementCheck, openBundleMountHost } from './unit-host.ts';
