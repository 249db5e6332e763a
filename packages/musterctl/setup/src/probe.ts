import { tryOrNull } from '@muster/core/runtime/errors';
import { caFingerprintOf } from '@muster/trust/keys';
import type { Host } from './ssh-host.ts';

export type Role = 'server' | 'worker';

export interface HostFacts {
  /** The host as the user has written it. */
  readonly shown: string;
  readonly id: string;
  readonly hostname: string;
  readonly system: string;
  /** `VERSION_ID` of os-release(5), or '' if the system has none. */
  readonly release: string;
  /** Debian's name for the processor, or '' without apt or systemd. */
  readonly architecture: string;
  /** The address that ssh has reached comes first. */
  readonly addresses: readonly string[];
  /** Compares the installed package with the one that setup brings. */
  readonly muster: 'missing' | 'older' | 'same' | 'newer';
  /** The version of the installed package, or '' if there is none. */
  readonly version: string;
  /** Those of the wanted Debian packages that are not installed. */
  readonly missing: readonly string[];
  /** The version of HAProxy that is installed, or else that apt would install. Null if unknown. */
  readonly haproxy: string | null;
  readonly isMusterdActive: boolean;
  readonly isUpgrading: boolean;
  /** Whether unattended-upgrades installs packages. */
  readonly isUnattended: boolean;
  /** The installed packages that match its `Package-Blacklist`. */
  readonly blacklisted: readonly string[];
  /** The ports of the proxy on which another program listens. */
  readonly takenPorts: readonly number[];
  /** The ports on which muster's proxy listens, out of 80 and 443. */
  readonly proxyPorts: readonly number[];
  /** The web servers that do not run now, but are enabled. */
  readonly stoppedWebServers: readonly string[];
  /** Null unless ufw is enabled. `commands` are those that have added its rules. */
  readonly ufw: { readonly commands: readonly string[]; readonly hasIpv6: boolean } | null;
  /** The step that an earlier setup has begun here, and has not finished. */
  readonly pending:
    { readonly step: 'init'; readonly address: string } | { readonly step: Role } | null;
  readonly member: Member | 'damaged' | null;
}

export interface Member {
  readonly role: Role;
  readonly address: string | null;
  /** Not null if the cluster uses an etcd that muster does not run. */
  readonly etcd: unknown;
  /** The fingerprint of the cluster's CA. */
  readonly cluster: string;
}

/** Changes nothing on the host. @param version - of the package that setup brings, as dpkg has it */
export async function probeHost(
  host: Host,
  wanted: { readonly version: string; readonly packages: readonly string[] },
): Promise<HostFacts> {
  const output = await host.read('probe', { args: [wanted.version, ...wanted.packages] });
  const text = (name: string): string =>
    new RegExp(`^${name}=(.*)$`, 'm').exec(output)?.[1]?.trim().replaceAll('\t', '\n') ?? '';
  const words = (name: string): string[] => text(name).match(/\S+/g) ?? [];
  const [step, address = ''] = words('pending');
  const isSsh = (each: string): number => Number(each === words('ssh')[2]);
  const ages = ['older', 'same', 'newer'] as const;
  const joining = step === 'server' || step === 'worker' ? ({ step } as const) : null;
  const member = (): Member => ({
    ...JSON.parse(text('membership')),
    cluster: caFingerprintOf(text('ca')),
  });
  const webPorts = words('webPorts').map(Number);
  const hasProxy = text('proxy') === 'active';
  const commands = text('ufw')
    .replace(/ comment .*/g, '')
    .split('\n');
  return {
    shown: host.destination.shown,
    id: text('id'),
    hostname: text('hostname'),
    system: text('system').replace(/"|GNU\/Linux /g, ''),
    release: text('release').replace(/["']/g, ''),
    architecture: text('architecture'),
    addresses: words('addresses').sort((a, b) => isSsh(b) - isSsh(a)),
    muster: ages.find((age) => age === text('muster')) ?? 'missing',
    version: text('version'),
    missing: words('missing'),
    haproxy: /^\d+\.\d+/.exec(text('haproxy'))?.[0] ?? null,
    isUpgrading: text('upgrade') !== '',
    isUnattended: /'(?!0')[^']/.test(text('unattended')),
    blacklisted: words('blacklisted'),
    takenPorts: hasProxy ? [] : webPorts,
    proxyPorts: hasProxy ? webPorts : [],
    stoppedWebServers: words('webServers'),
    ufw: text('ufw') === '' ? null : { commands, hasIpv6: text('ufwIpv6') !== '' },
    isMusterdActive: text('musterd') === 'active',
    pending: step === 'init' ? { step, address } : joining,
    member: text('membership') === '' ? null : (tryOrNull(member) ?? 'damaged'),
  };
}
