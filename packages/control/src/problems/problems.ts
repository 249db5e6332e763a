import { isRestorePending } from '@muster/core/recovery/restore';
import { compactionRemedy } from '@muster/core/recovery/servers';
import type { ClusterProblem, ProblemFinding } from '@muster/core/status/finding';
import { clusterProblemCodes } from '@muster/core/status/problem-codes';
import type { ClusterProblemCode } from '@muster/core/status/problem-codes';
import { shortList } from '@muster/core/text/first-few';
import { findFailingClusterBackup } from './backup-storage-problems.ts';
import {
  findDamagedDataBackups,
  findFailedDataBackups,
  findInconsistentDataBackups,
  findLongBackupStops,
} from './data-backup-problems.ts';
import {
  findMismatchedDiskImages,
  findOverdueDataBackups,
  findUnfinishedDataRestores,
} from './data-problems.ts';
import { findNewerDataCopies, withCopiesOnDisk } from './data-copy-problems.ts';
import { withDataOperations } from './data-operation-problems.ts';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';
import { findFailedChanges } from './rolling-update-problems.ts';
import {
  findDifferingImages,
  findUnkeptVolumes,
  findUnsupportedKeys,
} from './container-problems.ts';
import { findUncheckedStarts, findUnitsAwaitingRestore } from './empty-start-problems.ts';
import { findExpiringMachineCerts, findExpiringTokens } from './expiry-problems.ts';
import { findUndecidedEncryption, findUndecidedFirewall } from './exposure-problems.ts';
import { findLostBundles, findUnderReplicatedBundles } from './file-problems.ts';
import { markConsequences } from './consequences.ts';
import { findHangingTimerJobs } from './hanging-jobs.ts';
import { findUnstableLeader } from './leader-problems.ts';
import { findMissedTimerRuns } from './missed-runs.ts';
import { findOldDatabases, findOtherRebooters, findOverridingDropIns } from './host-problems.ts';
import {
  findAbsentMachines,
  findEngagedBrake,
  findFailingFirewalls,
  findSkewedClocks,
  findHaltedOsUpdates,
  findUnwritableDisks,
  findUnsupportedMachines,
} from './machine-problems.ts';
import { findExposedDatabases } from './port-problems.ts';
import { findUnreachableApis } from './reachability-problems.ts';
import { findSilentEtcd } from './majority-problems.ts';
import { projectUsingCredential } from './credential-project.ts';
import { findStalledRollouts, findStuckRollouts } from './rollout-problems.ts';
import { findFailingTunnels } from './encryption-problems.ts';
import {
  findFailedUpgrades,
  findFailingApt,
  findLostRollbacks,
  findOverdueUpdates,
  findStoppedPackageRollouts,
  findUnattendedUpgrades,
  findUpdatesWithoutRoom,
} from './package-problems.ts';
import {
  findDuplicateCluster,
  findKeptCredentials,
  findKeptUnits,
  findOldStickyData,
  findPendingRestore,
  findUnrestoredMachines,
} from './restore-problems.ts';
import {
  findExpiredRouteCerts,
  findExpiringRouteCerts,
  findFailingRoutes,
  findMissingProxy,
  findMissingRouteCerts,
  findProxiesWithoutMusterd,
  findProxyProblems,
  findSecretsRejectedByProxies,
  findUnreachableCopies,
  findWrongIssuerRouteCerts,
} from './route-problems.ts';
import {
  findDownServers,
  findFailingBackups,
  findFullDatabases,
  findLostServerAddresses,
  findLowDisks,
  findStuckEtcdMaintenance,
  shutsDownAsPlanned,
  withDiskUsage,
} from './server-problems.ts';
import { findLowDataDisks, findMissingInstances, findStalledStarts } from './service-problems.ts';
import { withRestoreAdvice, withStickyServicesFirst } from './sticky-problems.ts';
import {
  findChangesByHand,
  findFailingSyncs,
  findStoppedSyncs,
  findUndoneCommits,
} from './sync-problems.ts';
import { findContainersBehindUfw, findProxiesBehindUfw } from './ufw-problems.ts';
import {
  conditionProblemFinder,
  findFailedTimerJobs,
  findFencedUnits,
  findNewlySkippedUnits,
  findUnfinishedDataMoves,
  findUnplacedUnits,
} from './unit-problems.ts';

const finders: Readonly<Record<ClusterProblemCode, ProblemFinder>> = {
  'etcd-silent': findSilentEtcd,
  'two-clusters': findDuplicateCluster,
  'server-down': findDownServers,
  'server-address': findLostServerAddresses,
  'no-leader': (evidence) =>
    evidence.snapshot.leader === null &&
    ![...evidence.snapshot.maintenance.keys()].some((id) => shutsDownAsPlanned(evidence, id))
      ? {
          title: 'There is no leader',
          why: 'Units run on, but none is placed or moved.',
          remedy: 'If this lasts, see whether the servers are up: musterctl servers',
        }
      : [],
  'leader-unstable': findUnstableLeader,
  'restore-held': findPendingRestore,
  'brake-on': findEngagedBrake,
  'records-corrupt': ({ snapshot: { corrupt } }) => {
    if (corrupt.length === 0) return [];
    const records = corrupt.length === 1 ? '1 record' : `${corrupt.length} records`;
    const problems = corrupt.map(({ key, problem }) => `${key}: ${problem}`);
    const remedy =
      'If a newer musterd has written them, upgrade muster on all machines. Otherwise find out what else writes to etcd.';
    return { title: `${records} in etcd cannot be read`, why: shortList(problems, 2), remedy };
  },
  'compaction-refused': ({ snapshot: { leader } }) => {
    if (leader?.isCompactionRefused !== true) return [];
    const why = 'It keeps all old revisions, and grows until it is full.';
    return { title: 'etcd refuses to be compacted', why, remedy: compactionRemedy };
  },
  'database-full': findFullDatabases,
  'disk-low': withCopiesOnDisk((evidence) =>
    [withDiskUsage(findLowDisks)(evidence), findLowDataDisks(evidence)].flat(),
  ),
  'update-stopped': findHaltedOsUpdates,
  'packages-stopped': findStoppedPackageRollouts,
  'machine-stray': findUnrestoredMachines,
  'machine-absent': findAbsentMachines,
  'machine-too-old': findUnsupportedMachines,
  'disk-unwritable': withCopiesOnDisk(withDiskUsage(findUnwritableDisks)),
  'firewall-failing': findFailingFirewalls,
  'encryption-failing': findFailingTunnels,
  'ufw-drops-proxy': findProxiesBehindUfw,
  'ufw-drops-containers': findContainersBehindUfw,
  'api-unreachable': findUnreachableApis,
  'clock-skew': findSkewedClocks,
  'files-lost': findLostBundles,
  'proxy-down': findMissingProxy,
  'proxy-unattended': findProxiesWithoutMusterd,
  'proxy-problem': findProxyProblems,
  'proxy-cannot-connect': findUnreachableCopies,
  'proxy-refuses': findSecretsRejectedByProxies,
  'route-failing': findFailingRoutes,
  'route-certificate-missing': findMissingRouteCerts,
  'route-certificate-wrong-ca': findWrongIssuerRouteCerts,
  'route-certificate-expired': findExpiredRouteCerts,
  'route-certificate-expiring': findExpiringRouteCerts,
  'sticky-data-old': findOldStickyData,
  'units-kept': findKeptUnits,
  'credential-kept': findKeptCredentials,
  'data-missing': findUnitsAwaitingRestore,
  'data-backup-downtime': findLongBackupStops,
  'unit-failed': conditionProblemFinder('failed'),
  'unit-refused': conditionProblemFinder('failed', { isRefused: true }),
  'unit-flapping': conditionProblemFinder('flapping'),
  'unit-unhealthy': conditionProblemFinder('unhealthy'),
  'unit-stalled': findStalledStarts,
  'unit-restarting': conditionProblemFinder('restarting'),
  'unit-fenced': findFencedUnits,
  'unit-ended': conditionProblemFinder('ended'),
  'unit-unknown': conditionProblemFinder('unknown'),
  'unit-skipped': findNewlySkippedUnits,
  'job-hanging': findHangingTimerJobs,
  'job-failed': findFailedTimerJobs,
  'job-missed': findMissedTimerRuns,
  'unit-pending': findUnplacedUnits,
  'instances-missing': findMissingInstances,
  'move-unfinished': withDataOperations('move', findUnfinishedDataMoves),
  'data-restore-unfinished': withDataOperations('restore', findUnfinishedDataRestores),
  'credential-rolled-back': ({ snapshot }) =>
    [...snapshot.credentials.values()].flatMap(({ name, rollback, origin }) => {
      if (rollback === undefined) return [];
      const project = projectUsingCredential(snapshot, name);
      return {
        ...(project !== undefined && { project }),
        subject: name,
        title: `The secret ${name} is rolled back`,
        why: `${rollback}, so the previous value is in use.`,
        remedy: `Set a correct value, or stay with this one: musterctl secret discard ${name}`,
        since: origin.at ?? null,
      };
    }),
  'rebalance-failed': ({ snapshot: { rebalance } }) =>
    rebalance?.end?.type === 'failed'
      ? [
          {
            title: 'The rebalance has failed',
            why: rebalance.end.reason,
            remedy:
              'Correct that, and try again: musterctl rebalance\nOr clear the failure, which lets rebalance=auto go on: musterctl rebalance stop',
          },
        ]
      : [],
  'rollout-stuck': findStuckRollouts,
  'rollout-stalled': findStalledRollouts,
  'change-failed': findFailedChanges,
  'rolling-change-stuck': ({ snapshot: { changes }, stuckRollingUpdates }) =>
    stuckRollingUpdates
      .filter(({ group }) => (changes.get(group)?.failures.length ?? 0) === 0)
      .map(({ group, why, stuckAt }) => ({
        subject: group,
        title: `The rolling change of ${group} is stuck`,
        why: why ?? '',
        remedy: `See what it waits for: musterctl explain ${group}`,
        causedBy: stuckAt?.unit ?? null,
      })),
  'sync-stopped': findStoppedSyncs,
  'sync-failing': findFailingSyncs,
  'commit-undone': findUndoneCommits,
  'changed-by-hand': findChangesByHand,
  'data-backup-damaged': findDamagedDataBackups,
  'data-backup-failed': findFailedDataBackups,
  'data-backup-inconsistent': findInconsistentDataBackups,
  'data-backup-overdue': findOverdueDataBackups,
  'data-start-unchecked': findUncheckedStarts,
  'data-copy-newer': findNewerDataCopies,
  'files-few-copies': findUnderReplicatedBundles,
  'firewall-undecided': findUndecidedFirewall,
  'encryption-undecided': findUndecidedEncryption,
  'certificate-expiring': findExpiringMachineCerts,
  'token-expiring': findExpiringTokens,
  'backup-failing': findFailingBackups,
  'backup-storage-failing': findFailingClusterBackup,
  'notify-failing': ({ snapshot: { notified } }) => {
    if (notified?.failure === undefined) return [];
    const remedy = 'The leader tries again. Check the receiver: musterctl notify test';
    return { title: 'Notifications are not delivered', ...notified.failure, remedy };
  },
  'maintenance-waits': findStuckEtcdMaintenance,
  'unit-overridden': findOverridingDropIns,
  'disk-image-mismatch': findMismatchedDiskImages,
  'database-exposed': findExposedDatabases,
  'volume-not-kept': findUnkeptVolumes,
  'images-differ': findDifferingImages,
  'podman-too-old': findUnsupportedKeys,
  'release-upgrade-failed': findFailedUpgrades,
  'rollback-lost': findLostRollbacks,
  'updates-overdue': findOverdueUpdates,
  'updates-no-room': findUpdatesWithoutRoom,
  'apt-failing': findFailingApt,
  'unattended-upgrades': findUnattendedUpgrades,
  'other-rebooter': findOtherRebooters,
  'database-unsupported': findOldDatabases,
};

/** These problems are hidden during the hold after a restore, when they are expected or stale. */
export const hiddenInHold: ReadonlySet<string> = new Set<ClusterProblemCode>([
  'brake-on',
  'update-stopped',
  'packages-stopped',
  'machine-absent',
  'api-unreachable',
  'files-few-copies',
  'proxy-down',
  'route-certificate-missing',
  'route-certificate-wrong-ca',
  'route-certificate-expired',
  'route-certificate-expiring',
  'sticky-data-old',
  'credential-kept',
  'job-failed',
  'job-missed',
  'data-backup-overdue',
  'unit-pending',
  'instances-missing',
  'rebalance-failed',
  'rollout-stuck',
  'rollout-stalled',
  'change-failed',
  'rolling-change-stuck',
  'sync-stopped',
  'sync-failing',
  'commit-undone',
  'changed-by-hand',
]);

/** Lists the current problems of the cluster, its machines, its units and its rollouts. */
export function clusterProblemsOf(all: ProblemEvidence): ClusterProblem[] {
  const copies = all.copies.filter(({ machine }) => !shutsDownAsPlanned(all, machine));
  const evidence = { ...all, copies };
  const problems: ClusterProblem[] = [];
  for (const code of clusterProblemCodes) {
    if (isRestorePending(evidence.snapshot.restore) && hiddenInHold.has(code)) continue;
    for (const { subject = '', causedBy, impact, ...found } of [finders[code](evidence)].flat()) {
      const at = causedBy ? problems.findIndex(({ units }) => units?.includes(causedBy)) : -1;
      const first = problems[at];
      const [key, why] = [`${code} ${subject}`.trim(), joinLines(impact, found.why)];
      if (first === undefined) problems.push({ code, key, ...found, why });
      else problems[at] = withConsequence(first, { ...found, ...(impact && { impact }) });
    }
  }
  const advised = problems.map((problem) => withRestoreAdvice(problem, evidence));
  return withStickyServicesFirst(markConsequences(advised, evidence), evidence.snapshot);
}

function joinLines(...lines: readonly (string | undefined)[]): string {
  return lines.filter(Boolean).join('\n');
}

/**
 * Merges a consequence into the problem behind it, such as a stuck rollout into the unit that has
 * failed.
 */
function withConsequence(
  problem: ClusterProblem,
  { title, impact, remedy, project }: ProblemFinding,
): ClusterProblem {
  return {
    ...problem,
    why: joinLines(impact, problem.why, `${title}.`),
    remedy: joinLines(problem.remedy, remedy),
    ...(project && { project }),
  };
}
