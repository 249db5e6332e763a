import { acmeRootCredential } from '@muster/core/model/credential';
import { tunnelPort } from '@muster/core/model/encryption';
import { messageOf } from '@muster/core/runtime/errors';
import type { OsUpdatesBody, UnitBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { askServer, turnOnEncryption } from './host-steps.ts';
import { natEncryptionAdvice } from './network.ts';
import type { Network } from './network.ts';
import { intactMembershipOf, refuse } from './plan.ts';
import type { WantedSettings } from './settings-options.ts';
import type { Host } from './ssh-host.ts';

/** One change of the cluster's settings. Each is safe to repeat. */
export interface SettingChange {
  readonly name: string;
  /** Describes the change in the plan. */
  readonly text: string;
  apply(onLine: (line: string) => void): Promise<void>;
}

type Hosts = Pick<Network, 'hosts' | 'first'> & Partial<Pick<Network, 'cluster'>>;
type Wanted<Name extends keyof WantedSettings> = NonNullable<WantedSettings[Name]>;

/** Changes nothing. @throws {CommandFailedError} if a setting does not fit the cluster */
export async function planSettings(hosts: Hosts, wanted: WantedSettings): Promise<SettingChange[]> {
  const { certificates, webhook, updateWindow, backup } = wanted;
  const { host: server, step } = hosts.first;
  if (certificates !== undefined && step !== 'init') await assertProxyStandsAlone(server);
  const closesEtcd = hosts.cluster?.leavesEtcdOpen && !intactMembershipOf(hosts.first)?.etcd;
  // The first backup comes last, so that it contains the other settings.
  return [
    ...(closesEtcd ? [etcdPortChange(server)] : []),
    ...(wanted.encrypts ? [encryptionChange(server, wanted)] : []),
    ...(certificates === undefined ? [] : [certificatesChange(server, certificates)]),
    ...(webhook === undefined ? [] : [webhookChange(server, webhook)]),
    ...(await updatesChanges(hosts, updateWindow)),
    ...(backup === undefined ? [] : [backupChange(server, backup)]),
  ];
}

/** A change that fails does not keep the others from being made. @returns the failures */
export async function applySettings(
  changes: readonly SettingChange[],
  print: (line: string) => void,
): Promise<string[]> {
  const failures: string[] = [];
  for (const change of changes) {
    print(`Setting up ${change.name}`);
    await change
      .apply((line) => print(`  ${line}`))
      .catch((error: unknown) => void failures.push(`${change.name}: ${messageOf(error)}`));
  }
  return failures;
}

/** setup applies the project anew from the stored proxy, which would drop its other units. */
async function assertProxyStandsAlone(server: Host): Promise<void> {
  const units = await askServer<UnitBody[]>(server, 'list-unit-files');
  const names = units.filter(({ project }) => project === 'proxy').map(({ name }) => name);
  if (names.join() === 'proxy.service') return;
  refuse([
    '--certificates needs a project "proxy" that has only proxy.service: set Certificates= in the unit file of your proxy instead, and apply it',
  ]);
}

function encryptionChange(server: Host, { extendsEncryption }: WantedSettings): SettingChange {
  return {
    name: extendsEncryption ? 'encryption for the new hosts' : 'encryption',
    text: `WireGuard between the machines, on UDP port ${tunnelPort}`,
    apply: (onLine) =>
      turnOnEncryption(server, onLine).catch((error: unknown) => {
        if (!extendsEncryption) throw error;
        throw new CommandFailedError(`${messageOf(error)}\n  ${natEncryptionAdvice}`);
      }),
  };
}

function etcdPortChange(server: Host): SettingChange {
  const args = ['cluster', 'set', 'firewall-etcd=closed'];
  return {
    name: 'the firewall',
    text: "close etcd's port 7451. Outside clients of etcd then need firewall-allow=",
    apply: (onLine) => server.change('musterctl', { args, onLine }),
  };
}

function certificatesChange(
  server: Host,
  { authority, root }: Wanted<'certificates'>,
): SettingChange {
  const terms = authority === 'internal' ? '' : ', which accepts the terms of that CA';
  return {
    name: 'certificates',
    text: `Certificates=${authority} in proxy.service${terms}`,
    apply: async () => {
      if (root !== undefined)
        await server.change('musterctl', {
          args: ['credential', 'set', acmeRootCredential],
          input: root,
        });
      await server.change('set-certificates', { args: [authority] });
    },
  };
}

function webhookChange(server: Host, { url, format }: Wanted<'webhook'>): SettingChange {
  const args = [
    'notify',
    'set',
    '--test',
    '--webhook',
    '-',
    ...(format ? ['--format', format] : []),
  ];
  return {
    name: 'alerts',
    text: `to the webhook at ${new URL(url).host}, with a test message`,
    apply: async (onLine) => {
      await server.change('musterctl', { args, input: url });
      onLine('The webhook has accepted the test message.');
    },
  };
}

/** Without a window, this only prepares new hosts of a cluster that installs updates already. */
async function updatesChanges(
  { hosts, first }: Hosts,
  window: string | undefined,
): Promise<SettingChange[]> {
  const unattended = hosts.filter(
    ({ isUnattended, step }) => isUnattended && (window !== undefined || step !== null),
  );
  if (window === undefined && unattended.length === 0) return [];
  const now = first.step === 'init' ? null : await askServer<OsUpdatesBody>(first.host, 'updates');
  const chosen = now?.packageRollouts?.find(({ group }) => group === 'default');
  if (window === undefined && !chosen?.install) return [];
  const settings = [
    ...(window === undefined ? [] : [`window=${window}`]),
    ...(chosen?.install ? [] : ['install=all']),
  ];
  const managed = unattended.filter(
    ({ id }) => !now?.machines.some(({ machine, group }) => machine === id && group !== 'default'),
  );
  const excluding = managed.filter(({ blacklisted }) => blacklisted.length > 0);
  const parts = [
    settings.length > 0 && `${settings.join(' ')}, with rolling reboots`,
    managed.length > 0 &&
      `turn unattended-upgrades off on ${managed.map(({ shown }) => shown).join(', ')}`,
    ...excluding.map(
      ({ shown, blacklisted }) => `hold what it excludes on ${shown}: ${blacklisted.join(', ')}`,
    ),
    managed.length > 0 &&
      chosen?.install !== 'security' &&
      'muster also updates from sources that unattended-upgrades ignores',
  ];
  const apply: SettingChange['apply'] = async (onLine) => {
    for (const { host, blacklisted } of excluding) await host.change('hold', { args: blacklisted });
    const args = ['updates', 'set', ...settings];
    if (settings.length > 0) await first.host.change('musterctl', { args, onLine });
    // This comes last, so that a failure leaves no host without any updates.
    for (const { host } of managed) await host.change('turn-off-unattended-upgrades');
  };
  return [{ name: 'OS updates', text: parts.filter(Boolean).join('; '), apply }];
}

function backupChange(server: Host, { location, text: input }: Wanted<'backup'>): SettingChange {
  return {
    name: 'backups',
    text: `to ${location}`,
    apply: (onLine) =>
      server.change('musterctl', { args: ['backup-storage', 'set', '-'], input, onLine }),
  };
}
