import { isDeepStrictEqual } from 'node:util';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { TrialRequest } from '@muster/core/interfaces/setup';
import { openTrialRefusal } from '@muster/core/recovery/restore';
import { findProxyUnit } from '@muster/core/routes/proxy-unit';
import { InvalidInputError } from '@muster/core/runtime/errors';
import type { Membership } from '@muster/host/config/membership';
import { openTrialHost } from '@muster/network/trial/trial-host';
import { RestoredEtcdEditor } from '@muster/registry/members/restored-data';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { trustRestoredEtcd } from '@muster/servers/notices/accept-restored-store';
import { createAuthorities } from '@muster/trust/certificates';
import { etcdUserOf } from '@muster/trust/names';
import { clusterIdOfLocalUnits } from '../setup/local-state.ts';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import { assertClockAfterBackup } from './checks.ts';
import { backupHeadline, formatList } from './describe.ts';
import type { RestoreWorkspace } from './private-etcd.ts';
import { markReady } from './stage-server.ts';
import type { RestoreSource } from './stage-server.ts';
import { stagedStateDirectory, stageSnapshot } from './stage-snapshot.ts';
import { withEtcdAdmin } from './survey.ts';
import { issueServerCertificates, makeOnlyServer } from './take-over.ts';

interface TrialSource extends RestoreSource {
  readonly backup: NonNullable<RestoreSource['backup']>;
  readonly trialProjects: readonly string[];
}

/**
 * Stages a cluster for a rehearsal. It gets new CAs and knows none of the backup's machines, so it
 * and production can neither find nor trust each other.
 */
export async function stageTrial(
  setup: Setup,
  place: RestoreWorkspace,
  source: TrialSource,
): Promise<void> {
  const { server, backup, trialProjects } = source;
  const allowOutgoing = allowedNetworks(source.trialAllow);
  if (setup.membership !== null && (await hasThisTrial(setup, setup.membership, source))) return;
  await assertSpareMachine(setup);
  setup.step('opening the data');
  const now = setup.clock.now();
  await using staged = await stageSnapshot(place, { ...source, above: 0, now });
  const { id, firstRevision, saved, data, isLarge } = staged;
  const savedAt = assertClockAfterBackup(saved, backup, now);
  const records = await data.snapshot(saved.clusterId);
  const units = unitsOfTrial(records, trialProjects);
  setup.say(backupHeadline(saved, backup, now));
  setup.say(
    trialProjects.length === 0
      ? `The test restore starts no project. --project can name: ${projectList(records)}.`
      : `The test restore starts ${formatList(trialProjects)}, with production's secrets but without timers.`,
  );
  if (allowOutgoing !== undefined)
    setup.say('Its units reach no outside address, except those of --allow-outgoing.');
  await setup.ask(`Make ${server.hostname} (${server.address}) the server of a test restore?`);

  setup.step('making this machine the only server');
  const files = stagedStateDirectory(place);
  const authorities = await createAuthorities(`${saved.authorities.cluster}-trial`, now);
  const holder = await issueServerCertificates(files, { ...saved, authorities }, { server, now });
  await data.reduceToTrial(records, units, authorities);
  const restore = {
    id,
    fileHash: backup.fileHash,
    firstRevision,
    savedAt,
    at: now,
    server: server.id,
    machines: [],
    isForced: false,
    isTrial: true,
    ...(allowOutgoing && { allowOutgoing }),
    hold: 'held',
  } as const;
  await makeOnlyServer(staged, { restore, server, holder, lockedOut: [], revoked: [] });
  await staged.admin.users.resetTo(etcdUserOf(holder));
  await staged.close();
  await trustRestoredEtcd(files, { clusterId: saved.clusterId, restore });
  await markReady(setup, place, { ...source, id, isLarge });
}

/** @throws {SetupError} if the trial needs rules that this machine cannot load */
export async function assertTrialEnforceable({ allow }: TrialRequest): Promise<void> {
  const problem = allowedNetworks(allow) === undefined ? null : await openTrialHost().probe();
  if (problem !== null) throw new SetupError(openTrialRefusal(problem));
}

function allowedNetworks(allow: readonly string[] = []): string[] | undefined {
  return allow.includes('any') ? undefined : allow.toSorted();
}

/**
 * Returns the units of the named projects, and the proxy, but never production's floating address.
 * @throws {InvalidInputError} if the backup lacks one of the projects
 */
export function unitsOfTrial(records: ClusterSnapshot, projects: readonly string[]): Set<string> {
  const unknown = projects.find((name) => !records.projects.has(name));
  if (unknown !== undefined)
    throw new InvalidInputError(
      `the backup has no project ${unknown}; it has ${projectList(records)}`,
    );
  const proxy = findProxyUnit(records)?.unit.name;
  const names = [...records.units.values()]
    .filter(({ name, project }) => name === proxy || projects.includes(project?.name ?? ''))
    .map(({ name }) => name);
  return new Set(names.filter((name) => name !== 'floating-ip.service'));
}

function projectList({ projects }: ClusterSnapshot): string {
  return formatList([...projects.keys()].sort()) || 'none';
}

/** Whether an earlier run of the command has made this trial, which is not accepted yet. */
function hasThisTrial(
  { config: { state } }: Setup,
  { prefix }: Membership,
  { server: { address }, backup, trialProjects, trialAllow }: TrialSource,
): Promise<boolean> {
  return withEtcdAdmin({ state, prefix, address }, async ({ store }) => {
    const { restore, projects } = await new RestoredEtcdEditor(store, prefix).snapshot('');
    if (!restore?.isTrial || restore.hold !== 'held') return false;
    if (!isDeepStrictEqual(restore.allowOutgoing, allowedNetworks(trialAllow))) return false;
    return (
      restore.fileHash === backup.fileHash && trialProjects.every((name) => projects.has(name))
    );
  }).catch(() => false);
}

async function assertSpareMachine(setup: Setup): Promise<void> {
  const hasData = new LocalEtcd(setup.config.state).hasData();
  if (setup.membership === null && !hasData && (await clusterIdOfLocalUnits(setup)) === null)
    return;
  throw new SetupError(
    'a test restore needs a machine that belongs to no cluster: take another one, or end an earlier one with "musterctl leave --force"',
  );
}
