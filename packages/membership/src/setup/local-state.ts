import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { processActivityOf, isDown } from '@muster/core/status/activity';
import { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import { LocalHaproxy } from '@muster/ingress/proxy/local-haproxy';
import { openTunnelHost } from '@muster/network/encryption/tunnel-host';
import { openFirewallHost } from '@muster/network/firewall/firewall-host';
import { openIsolationFirewall } from '@muster/network/isolation/nftables';
import { openTrialHost } from '@muster/network/trial/trial-host';
import { openCredentialFiles } from '@muster/provision/credentials/credential-files';
import { FileCheckpointStore } from '@muster/systemd/manager/checkpoint-store';
import { openSystemd } from '@muster/systemd/manager/manager';
import { removeAllExecs } from '@muster/systemd/runs/machine-runner';
import { waitFor } from './setup.ts';
import type { Setup } from './setup.ts';

/** The file that holds the certificate authorities during `init`, until they are in etcd. */
export const pendingCaFileName = 'init.json';

const clusterFiles = [
  'assignments.json',
  'kept.json',
  'ports.json',
  'names.json',
  'images.json',
  'mount-points.json',
  'image-checks',
  'up.json',
  'isolation.json',
  'firewall.json',
  'tunnel.json',
  'trial.json',
  'lease.json',
  'known-store.json',
  'notice.json',
  'last-restore.env',
  'machines.json',
  'alerts.json',
  'full-backup.json',
  'revocations.json',
  'old-ca-notices.json',
];

export async function removeStateFiles(
  { config }: Setup,
  ...names: readonly string[]
): Promise<void> {
  for (const name of names) await rm(join(config.state, name), { recursive: true, force: true });
}

/** Returns the id of the cluster whose units are on this machine, or null if there are no units. */
export async function clusterIdOfLocalUnits({ config, facts, log }: Setup): Promise<string | null> {
  const directory = join(config.runtime, 'units');
  const units = await new FileCheckpointStore({ directory, bootId: facts.bootId, log }).load();
  if (units.size === 0) return null;
  return (await new EtcdIdentityFile(config.state).load())?.clusterId ?? 'unknown';
}

/** Removes musterd's local state unless it belongs to this cluster. musterd must not be running. */
export async function removeOtherClusterState(
  setup: Setup,
  clusterId: string | null,
): Promise<void> {
  const known = await new EtcdIdentityFile(setup.config.state).load().catch(() => null);
  if (known?.clusterId === clusterId) return;
  await openCredentialFiles(setup.config, process.env)?.removeAll();
  await new LocalHaproxy(setup).removeAll();
  await openFirewallHost(setup.config).remove();
  await openTunnelHost(setup.config).remove();
  await removeStateFiles(setup, ...clusterFiles);
}

/** Stops all units of the cluster on this machine, and removes them. musterd must not run. */
export async function removeUnits(setup: Setup): Promise<void> {
  const { config, clock, log } = setup;
  const system = { manager: 'system', env: process.env, clock, log } as const;
  await removeAllExecs({ ...system, directory: config.runtime });
  const systemd = openSystemd({ ...system, guardDirectory: config.runtime });
  const own = await systemd.files();
  const hint = 'see systemctl list-jobs, and run this command again';
  await waitFor(setup, { what: 'the units here to stop', hint, limitMs: 600_000 }, async () => {
    const up = (await systemd.listUnits()).filter((unit) => own.has(unit.name) && !isDown(unit));
    const running = up.filter((unit) => processActivityOf(unit) !== 'stopping');
    await Promise.all(running.map(({ name }) => systemd.stop(name)));
    return up.length === 0;
  });
  for (const name of own.keys()) {
    if (!name.includes('@.')) await systemd.resetFailed(name);
    await systemd.removeFile(name);
  }
  await systemd.reload();
  await systemd.close();
  await openIsolationFirewall().remove();
  await openTrialHost().remove();
  for (const name of ['units', 'refused.json']) {
    await rm(join(config.runtime, name), { recursive: true, force: true });
  }
}
