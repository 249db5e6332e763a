import { readFile } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { messageOf } from '@muster/core/runtime/errors';
import { roleMetadataKey } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { systemdVersionFromMaps } from '@muster/host/machine/sandbox-features';
import { runProgramOrThrow, systemctl } from '@muster/host/runtime/run-program';
import { acquireInstanceLock, AlreadyRunningError } from '@muster/host/state-files/instance-lock';
import { installedEtcdVersion, untestedEtcdWarning } from '@muster/servers/members/etcd-version';
import { etcdService } from '@muster/servers/members/local-etcd';
import { SetupError, waitFor } from './setup.ts';
import type { Setup } from './setup.ts';

export const musterdService = 'musterd.service';
const hint = 'see journalctl -u musterd, and run this command again';

/** Returns why systemd cannot load a unit, or null if it can. */
export async function checkUnitIsLoadable(unit: string): Promise<string | null> {
  const state = await systemctl('show', '--value', '-p', 'LoadState', unit);
  if (state === 'loaded') return null;
  if (state !== 'not-found') return `${unit} is ${state}; see systemctl status ${unit}`;
  return `${unit} is not installed; install muster's .deb, RPM or system extension, which include it`;
}

/** @throws {SetupError} if a musterd is running outside of musterd.service */
export async function assertNoUnmanagedMusterd(state: string): Promise<void> {
  if ((await systemctl('show', '--value', '-p', 'MainPID', musterdService)) !== '0') return;
  try {
    (await acquireInstanceLock(state)).release();
  } catch (error) {
    if (!(error instanceof AlreadyRunningError)) throw error;
    throw new SetupError(`${error.message}; stop it first: its units keep running`);
  }
}

export async function stopMusterd({ step }: Setup): Promise<void> {
  step('stopping musterd');
  await systemctl('stop', musterdService);
}

/** Stops musterd for a change, and starts it again if that fails. */
export async function withMusterdStopped<T>(setup: Setup, change: () => Promise<T>): Promise<T> {
  await stopMusterd(setup);
  return change().catch(async (error: unknown) => {
    await systemctl('start', '--no-block', musterdService);
    throw error;
  });
}

/** The .deb and the RPM install this file. */
const needrestartRules = '/etc/needrestart/conf.d/muster-units.conf';

/** Starts musterd now and at each boot, and waits until the machine is present. */
export async function startMusterd(setup: Setup, { role, etcd }: Membership): Promise<void> {
  const { config, facts, step } = setup;
  step('enabling the services');
  // A system extension has no installation script that could create the groups.
  if (existsSync('/usr/lib/sysusers.d/muster.conf'))
    await runProgramOrThrow('systemd-sysusers', 'muster.conf');
  const hasEtcd = role === 'server' && etcd === null;
  const units = hasEtcd ? [etcdService, musterdService] : [musterdService];
  const warning = hasEtcd ? untestedEtcdWarning(await installedEtcdVersion()) : null;
  if (warning !== null) setup.note(`warning: ${warning}`);
  for (const each of await readSystemWarnings()) setup.note(`warning: ${each}`);
  if (existsSync('/etc/needrestart/needrestart.conf') && !existsSync(needrestartRules))
    setup.note(
      `warning: needrestart may restart etcd and units on all machines at once: copy muster's packaging/needrestart.conf to ${needrestartRules}`,
    );
  await systemctl('enable', ...units);
  step('starting musterd');
  const client = localApiClient(setup);
  const isPresent = async (): Promise<boolean> => {
    const own = (await client.machines()).find(({ id }) => id === facts.id);
    return !config.agent.enabled || (own?.awaySince === null && roleMetadataKey in own.metadata);
  };
  try {
    // A socket unit may have started a musterd that does not know of the membership yet.
    if (!(await isPresent().catch(() => false))) await systemctl('stop', musterdService);
    await systemctl('start', ...units);
  } catch (error) {
    throw new SetupError(`${messageOf(error).split('\n')[0]?.replace(/\.$/, '')}; ${hint}`);
  }
  await waitFor(setup, { what: 'musterd to register this machine', hint }, isPresent);
}

export async function disableServices(): Promise<void> {
  for (const unit of ['musterd.socket', 'musterd-read.socket', musterdService, etcdService]) {
    if ((await checkUnitIsLoadable(unit)) === null) await systemctl('disable', '--now', unit);
  }
}

export function localApiClient({ config }: Setup): ApiClient {
  const socket = config.api.listen.find((address) => address.type === 'unix');
  const path = socket?.path ?? join(config.runtime, 'muster.sock');
  return createApiClient({ endpoint: `unix:${path}`, timeoutMs: 5000 });
}

/** The first systemd that looks for `LoadCredential=NAME` in /run/credstore. */
const credstoreVersion = 251;

/** Returns warnings about features that will not work on this machine as documented. */
async function readSystemWarnings(): Promise<string[]> {
  const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');
  return systemdSelinuxWarnings(await read('/proc/1/maps'), await read('/sys/fs/selinux/enforce'));
}

/** The arguments are the contents of /proc/1/maps and /sys/fs/selinux/enforce. */
export function systemdSelinuxWarnings(maps: string, enforce: string): string[] {
  const version = systemdVersionFromMaps(maps) ?? credstoreVersion;
  return [
    version < credstoreVersion &&
      `systemd ${version} skips LoadCredential=NAME without an error: write LoadCredential=NAME:/run/credstore/NAME for units that may run here`,
    enforce.trim() === '1' &&
      'SELinux is enforcing, and muster has no policy module: Check=exec, and "musterctl run" without a terminal, will probably be denied here',
  ].filter((warning) => warning !== false);
}
