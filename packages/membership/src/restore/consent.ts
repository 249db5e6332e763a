import type { UnpackedBackup } from '@muster/cluster-backup/unpack';
import type { MachineInBackup, RestoredRevocations } from '@muster/core/recovery/restore';
import { listStoredBundles } from '@muster/provision/files/store-files';
import { LocalEtcd } from '@muster/servers/members/local-etcd';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import {
  backupHeadline,
  formatHostnames,
  formatList,
  missingBundlesWarning,
  revocationNotes,
} from './describe.ts';
import { evaluateRestore, highestSeenRevision } from './evaluate-restore.ts';
import type { PreRestoreSurvey, RestoreParameters, RestoreVerdict } from './evaluate-restore.ts';
import type { RestoreTargetMachine, RestoredEtcdData } from './stage-snapshot.ts';

/** If the operator takes longer than this to confirm, the machines are surveyed again. */
const freshMs = 5000;

export interface RestoreEvaluation {
  readonly survey: PreRestoreSurvey;
  readonly verdict: RestoreVerdict;
}

export const forcedRestoreWarning =
  'The cluster works, or has newer data: --force gives that up. Units with OnPartition=stop may stop until "musterctl accept".';

/** @throws {SetupError} if the restore is refused */
export function evaluateRestoreOrThrow(
  survey: PreRestoreSurvey,
  attempt: RestoreParameters,
  known: readonly MachineInBackup[],
): RestoreEvaluation {
  const verdict = evaluateRestore(survey, attempt);
  if (!('address' in verdict)) return { survey, verdict };
  const { type, address } = verdict;
  const name = known.find((each) => each.address === address)?.hostname;
  const other = name === undefined ? address : `${name} (${address})`;
  const who = address === attempt.self.address ? 'this machine' : other;
  throw new SetupError(
    type === 'works'
      ? `the cluster works: ${who} reaches a majority of its servers. A machine comes back to it by "musterctl join"; --force replaces it all the same`
      : `${who} has newer data: run "musterctl recover" there, or give that data up with --force`,
  );
}

/** Asks the operator to confirm. If that takes long, it evaluates again and returns the result. */
export async function confirmRestore(
  { ask, clock }: Setup,
  { hostname, address }: RestoreTargetMachine,
  evaluate: () => Promise<RestoreEvaluation>,
): Promise<RestoreEvaluation | null> {
  const began = clock.monotonic();
  await ask(`Make ${hostname} (${address}) its only server?`);
  return clock.monotonic() - began > freshMs ? evaluate() : null;
}

/** Prints the summary and the warnings that precede the confirmation prompt. */
export async function printRestoreSummary(
  { config, facts, clock, say }: Setup,
  found: RestoreEvaluation & {
    staged: RestoredEtcdData;
    backup: UnpackedBackup;
    known: readonly MachineInBackup[];
    revocations: RestoredRevocations;
  },
): Promise<void> {
  const { staged, backup, known, survey, verdict } = found;
  const { saved } = staged;
  const { reports } = survey;
  const answering = known.filter(
    ({ role, address }) => role === 'server' && reports.has(address ?? ''),
  );
  const wasServer = saved.holders.some(({ name, role }) => name === facts.id && role === 'server');
  const servers =
    answering.length > 0
      ? `It has no majority. "musterctl recover" on ${formatHostnames(answering)} may keep newer data.`
      : `None of its ${wasServer ? 'other ' : ''}servers answers.`;
  const situation = verdict.type === 'forced' ? forcedRestoreWarning : servers;
  say(`${backupHeadline(saved, backup, clock.now())} ${situation}`);
  if (verdict.type === 'free')
    for (const line of unusedDataWarning(config.state, survey)) say(line);
  const ids = new Set(saved.holders.map(({ name }) => name));
  const reported = [...reports.values()].flatMap(({ machines }) => machines);
  const newer = new Set(
    reported.filter(({ id }) => !ids.has(id) && id !== facts.id).map(({ address }) => address),
  );
  if (newer.size > 0) {
    say(
      `The backup does not know ${formatList([...newer])}. Join these machines again, with a new token.`,
    );
  }
  for (const line of revocationNotes(saved, found.revocations)) say(line);
  if (found.revocations.reported.length > 0 || !found.revocations.isComplete)
    say('With --revoke NAME, a login or machine gets no access at all.');
  const stored = await listStoredBundles(config.state);
  const bundles = [...backup.bundles.map(({ digest }) => digest), ...stored];
  for (const line of missingBundlesWarning(saved, bundles)) say(line);
}

/** Returns a warning if the backup would replace local data that `recover` could use. */
export function unusedDataWarning(
  state: string,
  { ownStore }: Pick<PreRestoreSurvey, 'ownStore'>,
): string[] {
  if (ownStore !== null || !new LocalEtcd(state).hasData()) return [];
  return [
    'This server still has its own data, which may be newer: "musterctl recover" keeps that, unless it is damaged.',
  ];
}

/** Returns a warning if the server at `address` may have missed the cluster's last writes. */
export function staleDataWarning(
  survey: Pick<PreRestoreSurvey, 'reports'>,
  address: string,
): string[] {
  const own = survey.reports.get(address)?.data?.revision;
  if (own === undefined || highestSeenRevision(survey) <= own) return [];
  return [
    'A machine has seen newer data than that of this server. If this server was down for long, a backup may be newer.',
  ];
}
