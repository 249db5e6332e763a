import { tryOrNull } from '@muster/core';
import { apiPort, caFingerprintOf } from '@muster/trust';
import { setupLock } from './ssh-host.ts';
import type { Host } from './ssh-host.ts';

export type Role = 'server' | 'worker';

export interface HostFacts {
  /** The host as the user has written it. */
  readonly shown: string;
  readonly id: string;
  readonly system: string;
  /** Debian's name for the processor, or '' without apt or systemd. */
  readonly architecture: string;
  /** The address that ssh has reached comes first. */
  readonly addresses: readonly string[];
  /** Compares the installed package with the one that setup brings. */
  readonly muster: 'missing' | 'older' | 'same' | 'newer';
  /** Those of the wanted Debian packages that are not installed. */
  readonly missing: readonly string[];
  readonly isMusterdActive: boolean;
  readonly isUpgrading: boolean;
  /** The ports of the proxy on which another program listens. */
  readonly takenPorts: readonly number[];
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

/** Holds `init ADDRESS`, `server` or `worker` while that step is unfinished. `leave` removes it. */
export const pendingFile = '/var/lib/muster/setup-step';
/** Exists from the start of an upgrade until the cluster has seen the new musterd. */
export const upgradeFile = '/var/lib/muster/setup-upgrade';

/** A minimal Debian has neither ip nor curl. The lock waits for a step of an interrupted run. */
const probeScript = `
[ ! -e ${setupLock} ] || flock -n ${setupLock} true || { echo 'waiting for another setup'; flock ${setupLock} true; }
field() { printf '%s=' "$1"; "\${@:2}" 2>/dev/null | tr '\\n' '\\t' || true; echo; }
state() { dpkg-query -W -f '\${db:Status-Status}' -- "$1" 2>/dev/null || echo not-installed; }
muster() {
  case $(state muster) in not-installed | config-files) echo missing; return ;; installed) ;; *) echo older; return ;; esac
  for way in lt:older eq:same gt:newer; do
    if dpkg --compare-versions "$(dpkg-query -W -f '\${Version}' muster)" \${way%:*} "$1"; then echo \${way#*:}; fi
  done
}
missing() { for name; do [ "$(state "$name")" = installed ] || echo "$name"; done; }
architecture() { command -v apt-get >/dev/null && [ -d /run/systemd/system ] && dpkg --print-architecture; }
taken() {
  if systemctl --quiet is-active proxy.service; then return; fi
  for port in 80 443; do ! grep -Eq ":$(printf %04X $port) 0+:0000 0A " /proc/net/tcp{,6} || echo $port; done
}
echo "ssh=$0"
field id cat /etc/machine-id
field system sed -n 's/^PRETTY_NAME=//p' /etc/os-release
field architecture architecture
field addresses hostname -I
field muster muster "$1"
field missing missing "\${@:2}"
field musterd systemctl is-active musterd.service
field taken taken
field pending cat ${pendingFile}
field upgrade ls ${upgradeFile}
field membership cat /var/lib/muster/membership.json
field ca cat /var/lib/muster/tls/api-ca.pem`;

/** Changes nothing on the host. @param version - of the package that setup brings, as dpkg has it */
export async function probeHost(
  host: Host,
  wanted: { readonly version: string; readonly packages: readonly string[] },
  onLine: (line: string) => void,
): Promise<HostFacts> {
  const output = await host.read(probeScript, {
    args: [wanted.version, ...wanted.packages],
    onLine: (line) => /^\w+=|^$/.test(line) || onLine(line),
  });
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
  return {
    shown: host.destination.shown,
    id: text('id'),
    system: text('system').replace(/"|GNU\/Linux /g, ''),
    architecture: text('architecture'),
    addresses: words('addresses').sort((a, b) => isSsh(b) - isSsh(a)),
    muster: ages.find((age) => age === text('muster')) ?? 'missing',
    missing: words('missing'),
    isUpgrading: text('upgrade') !== '',
    takenPorts: words('taken').map(Number),
    isMusterdActive: text('musterd') === 'active',
    pending: step === 'init' ? { step, address } : joining,
    member: text('membership') === '' ? null : (tryOrNull(member) ?? 'damaged'),
  };
}

/** Nothing listens before `init`, so this tells callers the machine ID for some seconds. */
const listenScript = `perl -MIO::Socket::IP -e '$| = 1; $SIG{ALRM} = sub { exit }; $SIG{PIPE} = "IGNORE"; alarm 8;
  $s = IO::Socket::IP->new(LocalHost => $_, LocalPort => ${apiPort}, Listen => 64, ReuseAddr => 1, V6Only => 0) and last for "::", "0.0.0.0";
  $s or die "cannot listen on port ${apiPort}: $!\\n"; print "listening\\n"; while ($c = $s->accept) { print $c "$ARGV[0]\\n"; close $c }' "$1"`;

/** Without an ID to expect, a refused connection counts too, because musterd may be restarting. */
const reachScript = `
id=$1; shift
for address; do (
  said=$(LC_ALL=C timeout 5 bash -c 'exec 3<>"/dev/tcp/$0/${apiPort}" && if [ "$1" ]; then head -c 32 <&3; fi' "$address" "$id" 2>&1) &&
    [ "$said" = "$id" ] || [[ -z $id && $said == *refused* ]] && echo "$address"
) & done; wait`;

/**
 * Returns for each caller the addresses at which it reaches the API's port of `target`. If there is
 * a choice, the target has to prove its identity, because private addresses are not unique.
 */
export async function reachableAddresses(
  callers: readonly Host[],
  target: { readonly host: Host; readonly id: string },
  addresses: readonly string[],
): Promise<string[][]> {
  const tryAll = (id: string): Promise<string[][]> =>
    Promise.all(
      callers.map(async (host) => {
        const said = await host.read(reachScript, { args: [id, ...addresses] });
        return addresses.filter((address) => said.split('\n').includes(address));
      }),
    );
  if (addresses.length < 2 || callers.length === 0) return tryAll('');
  const listening = new Promise<{ ended: Promise<string> }>((resolve, reject) => {
    const onLine = (line: string): void => void (line === 'listening' && resolve({ ended }));
    const ended = target.host.read(listenScript, { args: [target.id], onLine });
    ended.catch(reject);
  });
  const { ended } = await listening;
  return (await Promise.all([tryAll(target.id), ended]))[0];
}
