import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createApiClient } from '@muster/client/client';
import { UnreachableError } from '@muster/client/endpoint';
import type { LeaveRequest } from '@muster/core/interfaces/setup';
import { serverInMaintenance } from '@muster/core/recovery/server-health';
import { messageOf, StoreUnavailableError } from '@muster/core/runtime/errors';
import { tlsPaths, serviceUrl } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { isOwnAddress } from '@muster/host/config/own-address';
import { readApiTls } from '@muster/host/config/tls-files';
import { runProgramOrThrow } from '@muster/host/runtime/run-program';
import { writeMembership } from '@muster/host/state-files/membership-file';
import {
  removeBundleStore,
  bundleStoreDirectory,
  listStoredBundles,
} from '@muster/provision/files/store-files';
import { removeNamesFromHostsFiles } from '@muster/provision/names/write-names';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { Roster } from '@muster/registry/members/roster';
import { isPermissionDenied } from '@muster/registry/store/store';
import { deleteOrArchiveBackups } from '@muster/servers/backups/backup-files';
import { readEtcdOptions } from '@muster/servers/members/etcd-options';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { findEtcdMember } from '@muster/servers/members/plan-members';
import { serverName } from '@muster/trust/names';
import { SetupError, waitFor } from './setup.ts';
import type { Setup } from './setup.ts';
import { askForAdmission, connectToEtcd } from './connection.ts';
import type { EtcdConnection } from './connection.ts';
import { drainSelf } from './drain-self.ts';
import { findDuplicateMachine, ownEtcdAddress, hasDuplicateIdMarker } from './find-duplicate.ts';
import { handOverBundles } from './hand-over-bundles.ts';
import { evaluateLeave } from './evaluate-leave.ts';
import type { LeaveVerdict } from './evaluate-leave.ts';
import {
  clusterIdOfLocalUnits,
  removeOtherClusterState,
  pendingCaFileName,
  removeStateFiles,
  removeUnits,
} from './local-state.ts';
import { printDrainPreview, stickyUnitsWarning } from './preview-leave.ts';
import { disableServices, stopMusterd } from './services.ts';

const forcedDrainMs = 60_000;
/** `musterctl setup --updates` turns unattended-upgrades off with this file. */
const aptSettingsPath = '/etc/apt/apt.conf.d/99muster-setup';

/** Removes this machine from its cluster. A later run resumes from `Membership.leaving`. */
export async function leave(setup: Setup, request: LeaveRequest): Promise<void> {
  const { isForced } = request;
  const { membership, config, facts, say, step } = setup;
  const etcd = new LocalEtcd(config.state);
  if (membership === null && !isForced) {
    if ((await clusterIdOfLocalUnits(setup)) === null && (await etcd.token()) === null) {
      return say(`${facts.hostname} has not joined a cluster.`);
    }
    throw new SetupError(
      'no init or join was completed on this machine; --force stops musterd and its units all the same',
    );
  }
  if (request.isDryRun) return dryRun(setup, request);
  let leaving = membership?.leaving;
  if (membership !== null && (leaving === undefined || leaving === 'begun')) {
    leaving = await signOff(setup, membership, request);
    await stopMusterd(setup);
    await writeMembership(config.state, { ...membership, leaving });
  }
  step('disabling the services');
  await disableServices();
  await discardKeptUpdate();
  await removeUnits(setup);
  const problem = await removeNamesFromHostsFiles(config);
  if (problem !== null) setup.note(`warning: ${problem}; remove the lines with names in .muster`);
  // Only an unforced leave from a surviving cluster has verified that a replica has the bundles.
  const mayHaveOnlyCopies = isForced || leaving !== 'released';
  const store = await removeBundleStore(config.state, { mayHaveOnlyCopies });
  step('removing the certificates');
  const backups = await deleteOrArchiveBackups(config.state, { mayBeLast: leaving !== 'released' });
  if (leaving === 'released' && (await etcd.token()) !== null)
    await removeStateFiles(setup, 'etcd');
  else await etcd.setAside();
  await removeOtherClusterState(setup, null);
  await removeStateFiles(setup, 'setup-step', 'setup-upgrade', 'setup-restore');
  await rm(aptSettingsPath, { force: true });
  await removeStateFiles(setup, pendingCaFileName, 'restore/work', 'tls', 'membership.json');
  say(`${facts.hostname} has left the cluster. musterd is stopped.`);
  const aside = (await readdir(config.state)).filter((name) =>
    /^(?:etcd|tls)\.old(?:\.\d+)?$/.test(name),
  );
  const leftovers = aside.sort().map((name) => {
    const content = name.startsWith('etcd') ? 'data and keys' : 'keys';
    return `${join(config.state, name)} has a cluster's ${content}`;
  });
  if (backups !== null) leftovers.push(`${backups} has a cluster's backups and keys`);
  if (store === 'kept') {
    leftovers.push(`${bundleStoreDirectory(config.state)} may have the only copy of units' files`);
  }
  for (const leftover of leftovers) say(`${leftover}. Remove it when you no longer need it.`);
}

/** The guard of a package update would take the missing musterd for a fault, and reboot. */
async function discardKeptUpdate(): Promise<void> {
  const home = '/.muster-undo';
  if (!existsSync(`${home}/run`)) return;
  await runProgramOrThrow('env', `LD_LIBRARY_PATH=${home}/runtime`, `${home}/run`, 'discard');
}

async function dryRun(setup: Setup, { isForced }: LeaveRequest): Promise<void> {
  const { membership, say } = setup;
  const found =
    membership === null || membership.leaving !== undefined
      ? null
      : await survey(setup, membership).catch((error: unknown) => {
          if (!isForced) throw withForceHint(error);
          return null;
        });
  if (found === null || 'original' in found) say('All units of this machine would be stopped.');
  else {
    if (found.verdict.type === 'refused') throw new SetupError(found.verdict.reason);
    await printDrainPreview(setup);
    const warnings = [await stickyUnitsWarning(setup, found.connection), riskOf(found.verdict)];
    for (const line of warnings) if (line !== null) say(line);
  }
  say('Nothing was changed.');
}

/** Drains this machine and asks the cluster to remove it. Returns `released` if it has done so. */
async function signOff(
  setup: Setup,
  membership: Membership,
  request: LeaveRequest,
): Promise<'released' | 'alone'> {
  const { isForced } = request;
  const { config, facts, note, step } = setup;
  const giveUp = async (error: unknown): Promise<'released' | 'alone'> => {
    // The leader removes the machine's etcd user last, so a denial means that it has finished.
    const mayBeOut = membership.role === 'worker' || membership.leaving === 'begun';
    if (mayBeOut && membership.etcd === null && (await isRevoked(setup, membership, error)))
      return 'released';
    if (!isForced) throw withForceHint(error);
    note(`warning: ${messageOf(error)}`);
    note(
      `The cluster may still count this machine. Run on a server: musterctl machine forget ${facts.id}`,
    );
    return 'alone';
  };
  step('asking the cluster');
  const found = await survey(setup, membership).catch(giveUp);
  if (typeof found === 'string') return found;
  if ('original' in found) return leaveAsClone(setup, membership, found.original, isForced);
  const { connection, verdict, servers } = found;
  if (verdict.type === 'refused') throw new SetupError(verdict.reason);
  if (membership.leaving === undefined) {
    await confirm(setup, found, request);
    const limitMs = isForced ? forcedDrainMs : Infinity;
    if (verdict.type !== 'last') {
      await drainSelf(setup, connection, { limitMs, isForced }).catch((error: unknown) => {
        if (!isForced) throw withForceHint(error);
        note(`warning: ${messageOf(error)}; the units here are stopped`);
      });
      const reads = [connection.registry.units.cluster(), listStoredBundles(config.state)] as const;
      const handed = Promise.all(reads).then(([view, onDisk]) =>
        handOverBundles(setup, view, { limitMs, onDisk }),
      );
      await handed.catch((error: unknown) => {
        if (!isForced) throw withForceHint(error);
        note(`warning: ${messageOf(error)}; apply or start their units again to send them`);
      });
    }
    if (membership.role === 'server')
      await takeTurn(setup, connection, membership, { verdict, isForced });
  }
  const begun = { ...membership, servers, leaving: 'begun' as const };
  // Record the progress first, so that a later run does not ask a stopped musterd for the drain. A
  // running musterd may overwrite this file, so it is written again after the stop.
  await writeMembership(config.state, begun);
  await stopMusterd(setup);
  await writeMembership(config.state, begun);
  // Stop musterd again, as socket activation may have started it. With `leaving` it cannot start.
  await stopMusterd(setup);
  await removeUnits(setup);
  try {
    await connection.roster.endPresence(facts.id);
    if (verdict.type !== 'last') return await untilReleased(setup, connection, begun);
    if (membership.etcd !== null) await connection.roster.dissolve();
    return 'alone';
  } catch (error) {
    // Do not suggest --force in this error, because etcd's quorum may still need this server.
    if (!isForced) throw error;
    return giveUp(error);
  }
}

/** Leaves without telling the cluster, which would remove the original instead of this clone. */
async function leaveAsClone(
  { note, ask }: Setup,
  membership: Membership,
  original: string,
  isForced: boolean,
): Promise<'alone'> {
  const address = ownEtcdAddress(membership);
  if (!isForced && address !== null && (await isOwnAddress(address))) {
    throw new SetupError(
      'another machine uses the machine-id of this server, whose etcd may be needed; run leave on that one first, or --force leaves all the same',
    );
  }
  note(
    `${original} has the machine-id of this one, and stays in the cluster. Only this machine's units and files are removed.`,
  );
  if (!isForced) await ask('Leave?');
  note(
    'Before it joins, run "rm -f /etc/machine-id /var/lib/dbus/machine-id; systemd-machine-id-setup" and reboot.',
  );
  return 'alone';
}

/**
 * Ensures that no other server is leaving, and that leaving is still safe. Each server writes its
 * departure before it reads the others, so of two concurrent ones, at least one sees the other.
 */
async function takeTurn(
  setup: Setup,
  connection: EtcdConnection,
  membership: Membership,
  { verdict: before, isForced }: { verdict: LeaveVerdict; isForced: boolean },
): Promise<void> {
  const { machine, etcd } = membership;
  if ((await connection.roster.read()).departures.get(machine) === 'remove') return;
  await connection.roster.beginDeparture(machine, 'stop');
  try {
    await untilNoTurn(setup, connection.roster, isForced ? machine : null);
    const roster = await connection.roster.read();
    const others = roster.servers.filter((server) => server.machine !== machine);
    for (const [id, step] of roster.departures) {
      const isServer = etcd === null ? others.some((each) => each.machine === id) : id !== machine;
      if (!isServer || step === 'drain') continue;
      throw new SetupError(`server ${id} is leaving, too; run leave on one after the other`);
    }
    const now = await evaluate(connection, membership, roster);
    if (now.type === 'refused') throw new SetupError(now.reason);
    if (now.type !== before.type) throw new SetupError('the servers have changed; run leave again');
    if (others.length > 0 && now.type !== 'last') await assertOneRuns(setup, others);
  } catch (error) {
    await connection.roster.endDeparture(machine);
    throw error;
  }
}

/** Checks that musterd runs on another server, which has to lead and remove this one. */
async function assertOneRuns({ config }: Setup, servers: Roster['servers']): Promise<void> {
  const tls = { ...(await readApiTls(tlsPaths(config.state, 'api'))), servername: serverName };
  const endpoint = servers.map(({ address }) => serviceUrl(address, 'api')).join(',');
  await createApiClient({ endpoint, tls, timeoutMs: 5000 })
    .version()
    .catch((error: unknown) => {
      throw new SetupError(`musterd has to run on another server (${messageOf(error)})`);
    });
}

function withForceHint(error: unknown): Error {
  const text = `${messageOf(error)}; --force leaves all the same`;
  const isSilent = error instanceof StoreUnavailableError || error instanceof UnreachableError;
  return isSilent ? new UnreachableError(text) : new SetupError(text);
}

async function confirm(
  setup: Setup,
  { connection, verdict }: Survey,
  { isForced, leavesData, canPrompt }: LeaveRequest,
): Promise<void> {
  const [sticky, risk] = [await stickyUnitsWarning(setup, connection), riskOf(verdict)];
  for (const line of [risk, sticky]) if (line !== null) setup.note(line);

  // A machine that has left is usually deleted next. The last one has nowhere to move data to.
  const needsConsent = sticky !== null && verdict.type !== 'last' && !isForced && !leavesData;
  if (needsConsent && !canPrompt)
    throw new SetupError('move these units first, or give their data up with --without-data');
  if (needsConsent || risk !== null) await setup.ask('Leave?');
}

function riskOf(verdict: LeaveVerdict): string | null {
  if ('reason' in verdict) return verdict.reason;
  return verdict.type === 'last'
    ? 'This is the last machine: its units stop, and the cluster ends.'
    : null;
}

interface Survey {
  readonly connection: EtcdConnection;
  readonly verdict: LeaveVerdict;
  /** The addresses at which etcd will be reachable after this machine has been removed. */
  readonly servers: readonly string[];
}

async function survey(
  setup: Setup,
  membership: Membership,
): Promise<Survey | { readonly original: string }> {
  if (await hasDuplicateIdMarker(setup)) return { original: 'Another machine' };
  const connection = await connectToEtcd(setup, membership);
  const roster = await connection.roster.read();
  const original = await findDuplicateMachine(setup, connection, membership);
  if (original !== null) return { original };
  const verdict = await evaluate(connection, membership, roster);
  // If this is the only voter, a learner takes over, so add the addresses of the ready servers.
  const isOnlyVoter = membership.servers.every((address) => address === membership.address);
  const nextVoters = isOnlyVoter ? roster.servers.filter(({ isReady }) => isReady) : [];
  const servers = new Set([...membership.servers, ...nextVoters.map(({ address }) => address)]);
  return { connection, verdict, servers: [...servers] };
}

async function evaluate(
  { registry, members }: EtcdConnection,
  { role, etcd, machine }: Membership,
  roster: Roster,
): Promise<LeaveVerdict> {
  if (role === 'worker') return { type: 'free' };
  const { machines } = (await registry.units.cluster()).snapshot();
  const others = [...machines.values()].filter(({ id }) => id !== machine);
  if (etcd !== null) {
    const servers = (await registry.access.holders()).filter((holder) => holder.role === 'server');
    const hasOthers = servers.some(
      ({ name, revoked }) => name !== machine && revoked === undefined,
    );
    if (hasOthers || others.length === 0) return { type: hasOthers ? 'free' : 'last' };
    const reason = 'the other machines were set up by hand; let one of them join first';
    return { type: 'refused', reason };
  }
  const all = await members.list();
  const seen = roster.servers.map(async (server) => {
    const member = findEtcdMember(server, all);
    if (member === undefined || member.clientUrl === null) return [];
    const isRemoved = roster.departures.get(server.machine) === 'remove';
    return [
      { ...server, isRemoved, isVoter: !member.isLearner, answers: await members.answers(member) },
    ];
  });
  const otherNames = others.map(({ hostname }) => hostname);
  return evaluateLeave(machine, (await Promise.all(seen)).flat(), otherNames);
}

async function untilReleased(
  setup: Setup,
  { roster, store }: EtcdConnection,
  membership: Membership,
): Promise<'released'> {
  const { machine } = membership;
  await roster.beginDeparture(machine, 'remove');
  store.reconfigure(await readEtcdOptions(membership, setup.config.state));
  const hint = 'see musterctl status on a server, and run this command again';
  await waitFor(setup, { what: 'the leader to take this machine out', hint, limitMs: 60_000 }, () =>
    roster.read().then(
      ({ departures }) => !departures.has(machine),
      (error: unknown) => isRevoked(setup, membership, error),
    ),
  );
  return 'released';
}

/** Whether a call to etcd has failed for a revocation, which a closed port turns into silence. */
async function isRevoked(setup: Setup, membership: Membership, error: unknown): Promise<boolean> {
  if (isPermissionDenied(error)) return true;
  return (
    error instanceof StoreUnavailableError && (await askForAdmission(setup, membership)) === false
  );
}

/**
 * Waits until no server is maintaining its etcd member. The caller has written its departure, which
 * prevents further maintenance turns.
 * @param except - a machine whose turn is ignored
 */
function untilNoTurn(
  setup: Setup,
  roster: Pick<EtcdAdmin['roster'], 'read'>,
  except: string | null,
): Promise<void> {
  const hint =
    'start musterd there, or remove it with "musterctl machine forget" if it is lost. Then run this command again';
  const wait = { what: 'the maintenance of etcd', hint, limitMs: 180_000 };
  return waitFor(setup, wait, async () => {
    const { turn, servers } = await roster.read();
    const holder = servers.find(({ machine }) => machine === serverInMaintenance(turn));
    if (holder === undefined || holder.machine === except) return true;
    throw new SetupError(`${holder.hostname} has the turn`);
  });
}
