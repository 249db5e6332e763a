import type { NewTokenBody } from '@muster/protocol';
import { CommandFailedError } from '../args/errors.ts';
import type { HostPlan } from './plan.ts';
import { pendingFile, upgradeFile } from './probe.ts';
import { HostError } from './ssh-host.ts';
import type { Host } from './ssh-host.ts';

/** Prints a step of a host, and returns the function that shows the step's output as progress. */
export type StepReporter = (host: Host, text: string) => (line: string) => void;

export interface InstallOptions {
  readonly files: ReadonlyMap<string, Buffer>;
  readonly version: string;
  /** A Debian mirror to try before the host's own, or ''. */
  readonly mirror: string;
  readonly takesDebianEtcd: boolean;
}

const workDirectory = '/var/cache/muster-setup';
const missingEtcdStatus = 3;

/** Debian starts a web server that it installs, which would take the ports of muster's proxy. */
const installScript = `
version=$1 mirror=$2 fallback=$3; shift 3
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
new=; for name in haproxy caddy nginx apache2; do systemctl cat $name.service >/dev/null 2>&1 || new="$new $name"; done
trap 'for name in $new; do systemctl disable --now $name.service >/dev/null 2>&1 || true; done; rm -rf ${workDirectory}' EXIT
[ -z "$(ls -A /var/lib/dpkg/updates)" ] || dpkg --configure --force-confold -a || true
# On a new server, cloud-init may still hold the lock of the package lists.
for _ in {1..12}; do apt-get -qq update && break; sleep 5; done
apt=(apt-get -y --no-remove -o DPkg::Lock::Timeout=600 -o APT::Cmd::Pattern-Only=true -o Dpkg::Options::=--force-confold)
"\${apt[@]}" -qq --simulate install -- "$@" >/dev/null
if [ -n "$version" ]; then
  cd ${workDirectory}
  if [ -e source.tgz ]; then
    mkdir source; tar -xzmf source.tgz -C source --no-same-owner
    bash source/packaging/assemble.sh ${workDirectory} "\${version/'~'/-}" "$mirror" "$fallback"
  fi
  set -- "$@" ./muster.deb
fi
"\${apt[@]}" -q install -- "$@"`;

/** If the old musterd runs, this waits until the cluster sees the new one. */
const upgradeScript = `
own() { musterctl --timeout 5 list-machines --full --no-legend --fields=machine,version | grep "^$(cat /etc/machine-id)"; }
if systemctl --quiet is-active musterd.service; then touch ${upgradeFile}; fi
${installScript}
[ -e ${upgradeFile} ] || exit 0
version=$(musterd --version)
for _ in {1..120}; do
  if [[ $(own 2>&1) == *[[:space:]]"\${version##* }" ]]; then rm ${upgradeFile}; exit 0; fi
  sleep 1
done
echo 'the new musterd has not come back, so no other host is upgraded: see journalctl -u musterd'; exit 1`;

const notePending = `install -d -m 0700 /var/lib/muster; echo "$1" >${pendingFile}; sync ${pendingFile}`;

export async function installOn(
  host: Host,
  { member, installsMuster, packages }: HostPlan,
  { files, version, mirror, takesDebianEtcd }: InstallOptions,
  step: StepReporter,
): Promise<void> {
  if (installsMuster) {
    step(host, 'sending muster');
    await host.change(`rm -rf ${workDirectory}; install -d -m 0755 ${workDirectory}`);
    for (const [name, input] of files)
      await host.change('umask 022; cat >"$1"', { args: [`${workDirectory}/${name}`], input });
  }
  const names = [...(installsMuster ? [`muster ${version}`] : []), ...packages];
  await host
    .change(installsMuster && member !== null ? upgradeScript : installScript, {
      args: [
        installsMuster ? version : '',
        mirror,
        takesDebianEtcd ? 'debian-etcd' : '',
        ...packages,
      ],
      onLine: step(host, `installing ${names.join(', ')}`),
    })
    .catch((error: unknown) => {
      if (!(error instanceof HostError) || error.status !== missingEtcdStatus) throw error;
      throw new CommandFailedError(
        `${host.destination.shown}: no mirror gave the etcd that muster is tested with. Name one in DEBIAN_MIRROR, or use --package. --debian-etcd takes that of Debian 13, which has more known security holes.`,
      );
    });
}

/** Nobody needs the tokens that `init` prints. The note of the step stays until `deployProxy`. */
export function initOn(host: Host, address: string, step: StepReporter): Promise<void> {
  const script = `${notePending}
    said=$(musterctl init --address "$2" -o json 2>&1) || { echo "$said"; exit 1; }
    for token in $(grep -o 'muster1_[0-9a-f_]*' <<<"$said" | sort -u); do musterctl token revoke "$token" >/dev/null; done`;
  return host.change(script, {
    args: [`init ${address}`, address],
    onLine: step(host, `creating the cluster at ${address}`),
  });
}

export function joinOn(
  host: Host,
  { role, address, server }: { role: string; address: string; server: Host },
  step: StepReporter,
): Promise<void> {
  const script = `${notePending}; musterctl join --wait 2m "$2" -; rm ${pendingFile}`;
  const onLine = step(host, `joining as a ${role}`);
  return withToken(server, [role], (input) =>
    host.change(script, { args: [role, address], input, onLine }),
  );
}

/** The token is revoked afterwards. If setup is killed, it expires soon. */
export async function withToken(
  server: Host,
  args: readonly string[],
  use: (token: string) => Promise<void>,
): Promise<void> {
  const create = ['token', 'create', '--valid', '15min', ...args];
  const { id, token } = await askServer<NewTokenBody>(server, ...create);
  try {
    await use(token);
  } finally {
    await askServer(server, 'token', 'revoke', id).catch(() => null);
  }
}

export async function askServer<T>(server: Host, ...args: readonly string[]): Promise<T> {
  const answer: T = JSON.parse(await server.read('musterctl "$@" -o json', { args }));
  return answer;
}

/** Turns the firewall on, unless somebody has turned it off since an interrupted run. */
export async function closePorts(server: Host, step: StepReporter): Promise<void> {
  const { firewall } = await askServer<{ firewall?: { isOn: boolean | null } }>(server, 'cluster');
  if (firewall === undefined)
    throw new CommandFailedError('the muster on these hosts is too old for setup: use a newer one');
  if (firewall.isOn === false) return;
  const remedy = 'To go on without it, run \\"musterctl cluster set firewall=off\\" there.';
  const script = `musterctl cluster set firewall=on --yes || { echo "${remedy}"; exit 1; }`;
  await server.change(script, { onLine: step(server, 'turning on the firewall') });
}

/** This is the last step of a new cluster. A proxy that exists keeps its settings, but has to run. */
export function deployProxy(server: Host, step: StepReporter): Promise<void> {
  const script = `cd /; units=$(musterctl list-unit-files --no-legend --fields=unit)
    if grep -qx 'proxy.service *' <<<"$units"; then musterctl --timeout 120 start proxy.service
    else musterctl apply --yes --project proxy /usr/share/muster/examples/proxy; fi
    rm ${pendingFile}`;
  return server.change(script, { onLine: step(server, 'deploying the proxy') });
}
