import { tunnelPackages } from '@muster/core/model/encryption';
import type {
  EncryptionBody,
  FirewallBody,
  NewTokenBody,
  OsUpdatesBody,
  SchedulerPolicyBody,
  ServersBody,
} from '@muster/protocol/bodies';
import type { ClusterFacts } from './plan.ts';
import type { Host } from './ssh-host.ts';

/** Prints a step of a host, and returns the function that shows the step's output as progress. */
export type StepReporter = (host: Host, text: string) => (line: string) => void;

export async function runUfw(host: Host, commands: readonly string[]): Promise<void> {
  const args = commands.map((command) => command.replace(/^ufw /, ''));
  if (args.length > 0) await host.change('ufw', { args });
}

export function initOn(host: Host, address: string, step: StepReporter): Promise<void> {
  return host.change('init', {
    args: [address],
    onLine: step(host, `creating the cluster at ${address}`),
  });
}

export function joinOn(
  host: Host,
  { role, address, server }: { role: string; address: string; server: Host },
  step: StepReporter,
): Promise<void> {
  const onLine = step(host, `joining as a ${role}`);
  return withToken(server, [role], (input) =>
    host.change('join', { args: [role, address], input, onLine }),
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
  const answer: T = JSON.parse(await server.read('musterctl', { args }));
  return answer;
}

/**
 * Waits until the firewall is in force, unless somebody has turned it off since an interrupted run.
 * `init` goes on without rules that it cannot load, but the plan of setup has promised them.
 */
export async function closePorts(server: Host, step: StepReporter): Promise<void> {
  const { firewall } = await askServer<{ firewall: FirewallBody }>(server, 'cluster');
  if (firewall.isOn === false) return;
  await server.change('turn-on-firewall', { onLine: step(server, 'turning on the firewall') });
}

/** In a cluster that encrypts already, this waits for the probes of new hosts. */
export function turnOnEncryption(server: Host, onLine: (line: string) => void): Promise<void> {
  return server.change('musterctl', { args: ['cluster', 'set', 'encryption=on'], onLine });
}

export function deployProxy(server: Host, step: StepReporter): Promise<void> {
  return server.change('deploy-proxy', { onLine: step(server, 'deploying the proxy') });
}

export async function readCluster(server: Host): Promise<ClusterFacts> {
  const servers = await askServer<ServersBody['servers']>(server, 'servers');
  const { machines } = await askServer<OsUpdatesBody>(server, 'updates');
  return {
    servers: servers.map(({ machine, name, address, member, busy }) => ({
      machine,
      name,
      address,
      isDown: member?.answers === false,
      isLeaving: busy === 'leaving',
    })),
    present: await askServer(server, 'list-machines'),
    releases: machines.map(({ machine, hostname, version }) => ({
      machine,
      hostname: hostname ?? machine,
      release: version ?? '',
    })),
    soaking: machines
      .filter(({ packages }) => packages?.undo?.state === 'kept' && !packages.undo.refusal)
      .map(({ machine }) => machine),
    ...(await readSettings(server)),
  };
}

/** Adds packages to the cluster's list, which is read again because installing takes minutes. */
export async function rememberPackages(server: Host, added: readonly string[]): Promise<void> {
  const all = [...(await readSettings(server)).packages, ...added];
  await askServer(server, 'cluster', 'set', `packages=${all.join(',')}`);
}

/** Encryption may have been turned on by hand, and new hosts cannot join without its packages. */
export async function readSettings(
  server: Host,
): Promise<Omit<ClusterFacts, 'servers' | 'present'>> {
  type Settings = SchedulerPolicyBody & { encryption: EncryptionBody; firewall: FirewallBody };
  const { packages = [], encryption, firewall } = await askServer<Settings>(server, 'cluster');
  const isEncrypted = encryption.isOn === true;
  return {
    packages: [...new Set([...packages, ...(isEncrypted ? tunnelPackages : [])])],
    isEncrypted,
    leavesEtcdOpen: firewall.isOn === true && firewall.closesEtcd == null,
    isEncryptionRefused: encryption.refusal.length > 0,
    isEncryptionTurnedOff: encryption.isOn === false && encryption.refusal.length === 0,
  };
}
