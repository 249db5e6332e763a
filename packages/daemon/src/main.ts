import { mkdir, readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { messageOf, MusterError } from '@muster/core/runtime/errors';
import { version } from '@muster/core/runtime/version';
import { ConfigError, loadConfig } from '@muster/host/config/config';
import type { Config } from '@muster/host/config/config-model';
import type { DaemonFlags } from '@muster/host/config/resolve-config';
import { readBootId } from '@muster/host/machine/boot-id';
import { createClock } from '@muster/host/runtime/clock';
import { prepareDirectories } from '@muster/host/state-files/directories';
import { acquireInstanceLock } from '@muster/host/state-files/instance-lock';
import type { InstanceLock } from '@muster/host/state-files/instance-lock';
import { MachineLeaseFile } from '@muster/host/state-files/lease-file';
import { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import { openTunnelHost } from '@muster/network/encryption/tunnel-host';
import { removeNamesFromHostsFiles } from '@muster/provision/names/write-names';
import { runSetupProcess } from '@muster/membership/run-setup';
import { defaultUnitDirectory } from '@muster/systemd/files/locations';
import { createLog } from '@muster/telemetry/log';
import { hideCredentials } from '@muster/core/text/hide-credentials';
import type { RootLog } from '@muster/telemetry/log';
import { checkConfiguredCertificates } from './certificate-warnings.ts';
import { parseCommandLine, usageText } from './command-line.ts';
import { openCheckpointStore } from './create-agent.ts';
import { WatchedClock } from './presence/clock-trust.ts';
import { unsetListenFdsEnv, inheritedSockets } from './service-manager/inherited-sockets.ts';
import { createSdNotifier } from './service-manager/sd-notify.ts';
import { StopDeadline, stopWithinMs } from './service-manager/stop-deadline.ts';
import { ConfigReloadQueue } from './reload/reload-requests.ts';
import { onReloadSignal } from './reload/reload-signal.ts';
import { runDaemon } from './run-daemon.ts';

const exitFailure = 1;
const exitMisuse = 2;
const restartWithinMs = 1000;

async function main(): Promise<number> {
  // `musterctl init`, `join` and `leave` start `musterd setup` as a child with an IPC channel.
  if (process.argv[2] === 'setup' && process.send !== undefined) return runSetupProcess();
  const command = parseCommandLine(process.argv.slice(2));
  switch (command.type) {
    case 'misuse':
      process.stderr.write(`${command.message}\n`);
      return exitMisuse;
    case 'help':
      process.stdout.write(usageText);
      return 0;
    case 'version':
      process.stdout.write(`musterd ${version}\n`);
      return 0;
    case 'check':
      await check(command.flags);
      process.stdout.write('the configuration is valid\n');
      return 0;
    case 'remove-names': {
      const problem = await removeNamesFromHostsFiles((await load(command.flags)).config);
      if (problem !== null) process.stderr.write(`musterd: ${problem}\n`);
      return problem === null ? 0 : exitFailure;
    }
    case 'remove-tunnel':
      await openTunnelHost((await load(command.flags)).config).remove();
      return 0;
    case 'run':
      await run(command.flags);
      return 0;
  }
}

const load = (flags: DaemonFlags): ReturnType<typeof loadConfig> =>
  loadConfig({ flags, env: process.env, home: homedir() });

/**
 * Checks the configuration and the certificates.
 * @throws {ConfigError} also for problems that are only warnings when musterd starts
 */
async function check(flags: DaemonFlags): Promise<void> {
  const { config, misread } = await load(flags);
  const { faults, warnings } = await checkConfiguredCertificates(config);
  for (const warning of warnings) process.stderr.write(`musterd: warning: ${warning}\n`);
  const problems = [...(misread === null ? [] : [misread]), ...faults];
  if (problems.length > 0) throw new ConfigError(problems);
}

async function run(flags: DaemonFlags): Promise<void> {
  const { acceptStore } = flags;
  const stop = new AbortController();
  const reloads = new ConfigReloadQueue();
  // Install this handler first, because SIGHUP ends a process that has none.
  onReloadSignal(() => reloads.request());
  // Without a handler, SIGUSR1 opens Node's debugger, to which any local user could connect.
  process.on('SIGUSR1', () => undefined);
  const inherited = inheritedSockets(process.env, process.pid);
  unsetListenFdsEnv(process.env);
  const { config, misread } = await load(flags);
  await prepareDirectories(config);
  const lock = await acquireInstanceLock(config.state);
  const log = createLog(config.log.level);
  if (misread !== null) log.warn({ reason: misread }, 'a value of the configuration is misread');
  const hasAgent = config.agent.enabled || (await hasUnitsLeft(config, log));
  if (hasAgent && config.agent.manager === 'user') await warnOfRestrictedNamespaces(log);
  const unitsLock = hasAgent ? await lockUnits(config) : null;
  const knownStore = new EtcdIdentityFile(config.state);
  if (acceptStore) await knownStore.forget();
  const sdNotify = createSdNotifier({ env: process.env, log });
  const stopDeadline = new StopDeadline(sdNotify, () => exitLate(log));
  const stopFor = (cause: object): void => {
    log.info(cause, 'stopping');
    stop.abort();
    // The etcd of --dev is a child process that has to end first.
    if (!config.dev) stopDeadline.begin();
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const)
    process.once(signal, () => stopFor({ signal }));
  // After an unexpected error the state of the process is unknown. systemd restarts musterd.
  process.on('unhandledRejection', (err) => {
    log.error({ err }, 'unexpected error, giving up');
    process.exit(exitFailure);
  });
  try {
    await runDaemon(
      {
        config,
        hasAgent,
        clock: new WatchedClock(createClock()),
        log,
        env: process.env,
        sdNotify,
        stopDeadline,
        knownStore,
        leaseStore: new MachineLeaseFile(config, log),
        acceptStore,
        inherited,
        restart: () => {
          stopFor({ reason: 'restart' });
          // musterd restarts after a restore. The old etcd is usually gone, so a clean stop would
          // hang.
          setTimeout(() => process.exit(0), restartWithinMs).unref();
        },
        reloads,
        loadConfig: async () => (await load(flags)).config,
      },
      stop.signal,
    );
  } finally {
    sdNotify.close();
    unitsLock?.release();
    lock.release();
  }
}

/** A user's systemd needs a user namespace to mount `Files=`, and Ubuntu 24.04 restricts those. */
async function warnOfRestrictedNamespaces(log: RootLog): Promise<void> {
  const setting = '/proc/sys/kernel/apparmor_restrict_unprivileged_userns';
  if ((await readFile(setting, 'utf8').catch(() => '')).trim() !== '1') return;
  log.warn({ setting }, 'AppArmor restricts user namespaces, so units with Files= may not start');
}

/**
 * Whether an earlier agent of this boot has left units here. They have to be removed even if
 * `agent.enabled` is false now.
 */
async function hasUnitsLeft(config: Config, log: RootLog): Promise<boolean> {
  return (await openCheckpointStore(config, await readBootId(), log).load()).size > 0;
}

function exitLate(log: RootLog): void {
  const message = 'etcd or systemd does not answer: musterd exits without a graceful stop';
  log.warn({ stopWithinMs }, message);
  process.exit(0);
}

/**
 * Locks the unit directory, so that a second musterd with another state directory cannot control
 * the same systemd.
 */
async function lockUnits(config: Config): Promise<InstanceLock> {
  const directory = defaultUnitDirectory(config.agent.manager, process.env);
  await mkdir(directory, { recursive: true });
  return acquireInstanceLock(directory);
}

main().then(
  (status) => {
    process.exitCode = status;
  },
  (error: unknown) => {
    if (error instanceof ConfigError) {
      for (const problem of error.problems)
        process.stderr.write(`musterd: ${hideCredentials(problem)}\n`);
      process.exitCode = exitMisuse;
      return;
    }
    const isUnexpected = error instanceof Error && !(error instanceof MusterError);
    const text = isUnexpected ? (error.stack ?? error.message) : messageOf(error);
    process.stderr.write(`musterd: ${hideCredentials(text)}\n`);
    process.exitCode = exitFailure;
  },
);
