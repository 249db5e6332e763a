import type { BackupContents } from '@muster/core/acceptance/backup-contents';
import { trialArguments } from '@muster/core/interfaces/setup';
import type { TrialRequest } from '@muster/core/interfaces/setup';
import { messageOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import type { DataOperationBody, RestoreStatusBody, UnitBody } from '@muster/protocol/bodies';
import type { ResticEnv } from './read-restic-env.ts';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { selectCluster, selectedCluster } from '@muster/cli-base/connection/logins';
import { confirm } from '@muster/cli-base/output/confirm';
import { askServer, joinOn, rememberPackages } from './host-steps.ts';
import { installEverywhere, leftOutWarnings } from './install-packages.ts';
import type { LeftOutPackage } from './install-packages.ts';
import type { InstallationFiles } from './installation-files.ts';
import { readLatestSnapshots } from './latest-snapshots.ts';
import { machinesAt } from './network.ts';
import { dividePackages, refuse } from './plan.ts';
import type { ClusterFacts } from './plan.ts';
import { probeHost } from './probe.ts';
import {
  remainingRestoreWork,
  restorePlanLines,
  restoreWarnings,
  unitsWithoutSnapshot,
} from './restore-plan.ts';
import type { LatestSnapshots } from './restore-plan.ts';
import { restoreUnits } from './restore-units.ts';
import { saveDestinations, saveLogin } from './save-login.ts';
import {
  assertMembersPresent,
  confirmPlanAndOpenNetwork,
  prepareSetup,
  warn,
} from './set-up-hosts.ts';
import type { Setup, SetupOptions } from './set-up-hosts.ts';
import { applySettings, planSettings } from './settings.ts';
import type { Host } from './ssh-host.ts';

interface RestoreWishes {
  readonly storage: ResticEnv;
  /** Null unless the restore is a trial. */
  readonly trial: TrialRequest | null;
}

type Restoration = Setup & RestoreWishes;

interface RestorePlan {
  readonly contents: BackupContents;
  readonly snapshots: LatestSnapshots;
}

/**
 * Brings a cluster and its data back on new hosts. The first host keeps the backup's list of
 * contents until the end, so a second run continues, and a run after the end restores nothing.
 */
export async function restoreCluster(
  context: CommandContext,
  connected: readonly Host[],
  source: InstallationFiles,
  { storage, trial, ...options }: SetupOptions & RestoreWishes,
): Promise<void> {
  const prepared = await prepareSetup(context, connected, source, options);
  const setup = { ...prepared, storage, trial };
  const begun = await findBegunRestore(setup);
  if (begun === null && setup.first.member !== null) return reportFinishedRestore(setup);

  const { address } = await confirmPlanAndOpenNetwork(setup);
  const leftOut = await installEverywhere(setup, machinesAt(setup, address));
  const plan = await (begun === null ? fetchAndConfirm(setup) : showPlan(setup, begun));
  leftOut.push(...(await installPackagesOf(plan.contents, setup)));

  // The packages are named after a failure too, because they may be its cause.
  const musterctl = await restoreOnHosts(setup, plan, address).finally(() =>
    warn(context, leftOutWarnings(leftOut, setup.hosts)),
  );

  warn(context, restoreWarnings(plan.contents, plan.snapshots));
  context.terminal.print(
    trial === null
      ? 'The cluster is restored. Point your DNS records to the new hosts, and check "musterctl status".'
      : `The test restore runs: see "${musterctl} status". Its hosts have production's secrets, so delete them afterwards.`,
  );
}

/** @returns the command that reaches the restored cluster */
async function restoreOnHosts(
  setup: Restoration,
  plan: RestorePlan,
  address: string,
): Promise<string> {
  const { hosts, first, trial, step } = setup;
  if (first.step === 'init')
    await first.host.change('restore', {
      args: [address, ...trialArguments(trial)],
      onLine: step(first.host, `restoring the cluster at ${address}`),
    });

  // The hosts join before scheduling resumes, so that the units spread over all of them.
  for (const { host, role } of hosts.filter((each) => each.step === 'join'))
    await joinOn(host, { role, address, server: first.host }, step);
  const present = await askServer<ClusterFacts['present']>(first.host, 'list-machines');
  await assertMembersPresent(hosts, present);

  const musterctl = await logInToRestored(setup, present);
  await resumeCluster(setup, plan);
  for (const { host } of hosts) await host.change('end-restore');
  return musterctl;
}

async function readContents(host: Host): Promise<BackupContents | null> {
  const json = await host.read('backup-contents');
  return json === '' ? null : JSON.parse(json).contents;
}

/** Returns the contents of the backup that an earlier run has begun to restore, or null. */
async function findBegunRestore(setup: Restoration): Promise<BackupContents | null> {
  const { hosts, first, options, logins, trial } = setup;
  if (first.member === null && first.pending === null) {
    if (trial !== null && logins.has(options.name ?? ''))
      refuse([`you have a login ${options.name} already: give the test restore another --name`]);
    return null;
  }
  const found = await Promise.all(hosts.map(({ host }) => readContents(host)));
  const contents = found.find((each) => each !== null);
  if (contents === undefined) return null;
  const { trialProjects: projects, trialAllow: allow } = contents;
  const flags = trialArguments(projects && { projects, allow }).join(' ');
  if (flags !== trialArguments(trial).join(' '))
    refuse([
      `these hosts have begun a restore ${flags === '' ? 'without --trial' : `with ${flags}`}: repeat that, or run "musterctl leave --force" on each to start over`,
    ]);
  return contents;
}

async function reportFinishedRestore({ context, hosts, first, trial }: Restoration): Promise<void> {
  const { restore } = await askServer<RestoreStatusBody>(first.host, 'accept', '--dry-run');
  const isTrial = restore?.isTrial === true;
  const isSame = isTrial === (trial !== null) && hosts.every(({ step }) => step === null);
  if (restore?.hold !== 'over' || !isSame)
    refuse([
      `${first.shown} is in ${isTrial ? 'a test restore' : 'a cluster'} already: --restore needs hosts that are in none, and setup without it adds hosts`,
    ]);
  context.terminal.print(
    `The ${isTrial ? 'test cluster' : 'cluster'} is restored already. Nothing was changed.`,
  );
}

async function fetchAndConfirm(setup: Restoration): Promise<RestorePlan> {
  const { context, options, first, storage, trial, step } = setup;
  try {
    await first.host.change('fetch-backup', {
      args: trialArguments(trial),
      input: storage.text,
      onLine: step(first.host, `reading the latest backup in ${storage.location}`),
    });
    const contents = await readContents(first.host);
    if (contents === null) throw new Error('the host has not stored the contents of the backup');
    assertNewMachineIds(setup, contents);
    const plan = await showPlan(setup, contents);
    const question =
      trial === null
        ? 'Units run twice if the old servers still work. Are they gone for good?'
        : "Start the test restore with production's secrets?";
    await confirm(context.terminal, options, question);
    return plan;
  } catch (error) {
    // The backup has the cluster's keys, so it must not stay on a host that does not restore it.
    await first.host.change('end-restore').catch(() => {});
    throw error;
  }
}

/** The cluster would take a host with an old ID for the machine that still has the data. */
function assertNewMachineIds({ hosts }: Setup, { machines }: BackupContents): void {
  const problems = hosts.flatMap(({ shown, id }) => {
    const old = machines.find((machine) => machine.id === id);
    if (old === undefined) return [];
    return `${shown} has the machine ID of the old ${escapeControls(old.hostname)}: run "systemd-id128 new >/etc/machine-id" there, and reboot`;
  });
  if (problems.length > 0) refuse(problems, 'nothing was restored');
}

async function showPlan(setup: Restoration, contents: BackupContents): Promise<RestorePlan> {
  const { context, first, storage } = setup;
  context.terminal.progress('reading the snapshots of the data');
  const snapshots = await readLatestSnapshots(first.host, storage, contents);
  context.terminal.print(restorePlanLines(contents, snapshots, Date.now()).join('\n'));
  warn(context, restoreWarnings(contents, snapshots));
  return { contents, snapshots };
}

async function installPackagesOf(
  { packages }: BackupContents,
  setup: Setup,
): Promise<LeftOutPackage[]> {
  const hosts = await Promise.all(
    setup.hosts.map(async (plan) => {
      const { missing } = await probeHost(plan.host, { version: setup.source.version, packages });
      return { ...plan, installsMuster: false, ...dividePackages(missing, setup.options.install) };
    }),
  );
  return installEverywhere({ ...setup, hosts });
}

/** Commands go on reaching production after a trial. @returns the command that reaches the hosts */
async function logInToRestored(
  setup: Restoration,
  present: ClusterFacts['present'],
): Promise<string> {
  const { environment } = setup.context;
  const before = selectedCluster(environment);
  await saveLogin({ ...setup, dropsOtherServers: true });
  saveDestinations(setup, present);
  const login = selectedCluster(environment);
  if (setup.trial === null || before === null) return 'musterctl';
  selectCluster(before, environment);
  return `musterctl --cluster ${login}`;
}

/** Ends the scheduling pause, and restores the data. One unit's failure does not stop the others. */
async function resumeCluster(
  setup: Restoration,
  { contents, snapshots }: RestorePlan,
): Promise<void> {
  const { context, first, storage, newPackages, trial, step } = setup;
  const { host } = first;
  const run = (text: string, args: readonly string[], input = '') =>
    host.change('musterctl', { args, input, onLine: step(host, text) });
  const failures: string[] = [];
  const noteFailure = (error: unknown): void => void failures.push(messageOf(error));
  // The storage's keys may have changed since the backup, or it may be a copy in another place.
  if (contents.hasStorage)
    await run(
      'checking the backup storage',
      ['backup-storage', 'set', '--force', '-'],
      storage.text,
    ).catch((error: unknown) =>
      warn(context, [`the cluster keeps the storage setting of its backup: ${messageOf(error)}`]),
    );
  await run('starting the units', ['accept', '--yes']);
  const added = newPackages.filter((name) => !contents.packages.includes(name));
  if (added.length > 0) await rememberPackages(host, added).catch(noteFailure);
  const { restore } = await askServer<RestoreStatusBody>(host, 'accept', '--dry-run');
  const restoredAt = restore?.at ?? Infinity;
  const work = remainingRestoreWork(contents, {
    restoredAt,
    present: (await askServer<ClusterFacts['present']>(host, 'list-machines')).map(({ id }) => id),
    units: await askServer<UnitBody[]>(host, 'list-unit-files'),
    operations: await askServer<DataOperationBody[]>(host, 'data', 'status', '--operations'),
  });
  const unsaved = unitsWithoutSnapshot(contents, snapshots);
  failures.push(...(await restoreUnits(setup, work.restore, { unsaved, restoredAt })));
  if (work.forget.length > 0)
    await run('removing the old machines', ['machine', 'forget', '--yes', ...work.forget]).catch(
      noteFailure,
    );
  failures.push(...(await prepareForOsUpdates(setup)));
  if (failures.length > 0)
    refuse(
      failures,
      'the cluster runs, but the restore is unfinished: correct this, and run the same command again',
    );
  if (contents.hasStorage && trial === null)
    await run('backing up the restored cluster', ['backup-storage', 'run']).catch(
      (error: unknown) =>
        warn(context, [`the restored cluster has no backup yet: ${messageOf(error)}`]),
    );
}

/** The cluster's settings are known only now, so each host is prepared like one that joins. */
async function prepareForOsUpdates({ context, hosts, first }: Setup): Promise<string[]> {
  const joined = hosts.map((host) => ({ ...host, step: 'join' as const }));
  const changes = await planSettings({ hosts: joined, first: { ...first, step: 'join' } }, {});
  return applySettings(changes, (line) => context.terminal.print(line));
}
