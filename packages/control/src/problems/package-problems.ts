import type { Canary, PackageReport, PackageUpdates } from '@muster/core/model/package-updates';
import { defaultUpdateGroup } from '@muster/core/model/update';
import type { UpdateGroup } from '@muster/core/model/update';
import type { ProblemFinding } from '@muster/core/status/finding';
import { firstFewSentences, shortList } from '@muster/core/text/first-few';
import { formatTimeSpan } from '@muster/core/text/time-span';
import {
  describePackages,
  machinesOfGroup,
  setReleaseCommand,
  updatesCommand,
} from '@muster/core/updates/package-rollout';
import {
  describeUndo,
  isRolledBack,
  retryTimeOf,
  unfinishedUndos,
} from '@muster/core/updates/package-undo';
import { parseUpdateWindow } from '@muster/core/updates/window';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

const dayMs = 86_400_000;

export const findStoppedPackageRollouts: ProblemFinder = ({ snapshot }) =>
  [...snapshot.packageUpdates.values()].flatMap((updates) => {
    const { group, canary } = updates;
    if (canary?.failure === undefined || canary.isAbandoned === true) return [];
    const { machine, failure, undos = [] } = canary;
    const report = snapshot.machines.get(machine)?.system?.packages;
    const title = `The package update has stopped at ${machine}`;
    const finding = { subject: group, title, machines: [machine], since: failure.at };
    if (report?.lacksRoomForUndo) {
      const remedy = `Make room on its root file system, and go on: ${updatesCommand('start', group)}`;
      return { ...finding, why: failure.why, remedy };
    }
    const retryAt = retryTimeOf(snapshot, updates);
    const rollsBack =
      retryAt !== null || isRolledBack(canary) || unfinishedUndos(updates).length > 0;
    return {
      ...finding,
      why: [failure.why, `Packages: ${describePackages(canary)}`, ...undos.map(describeUndo)].join(
        '\n',
      ),
      remedy: [
        ...(report?.state === 'installing' && report.undo?.state !== 'undoing'
          ? [
              'dpkg still runs there. Wait for it if you can. Ending it may leave packages half installed: systemctl stop muster-install',
            ]
          : []),
        ...(rollsBack
          ? remediesAfterRollback(updates, retryAt)
          : remediesForRepair(updates, machine, report)),
      ].join('\n'),
      ...(rollsBack &&
        canary.release === undefined && { recovery: commandsForAlert(group, canary) }),
    };
  });

function skipCommand(group: string): string {
  return `musterctl updates skip${group === defaultUpdateGroup ? '' : ` --group ${group}`} PACKAGE`;
}

function remediesAfterRollback(
  { group, install, canary }: PackageUpdates,
  retryAt: number | null,
): string[] {
  const unattended =
    retryAt === null
      ? 'Without a command, updates continue when one of these packages has a later version.'
      : `Without a command, they are tried once more at ${new Date(retryAt).toISOString().slice(0, 16).replace('T', ' ')} UTC. To prevent that: ${updatesCommand('abandon', group)}`;
  const draining = canary?.undos?.filter(({ stage }) => stage === 'draining') ?? [];
  const forcing = draining.map(
    ({ machine }) =>
      `If a unit holds the drain up, you can have it stopped without a replacement: musterctl reboot --force ${machine}`,
  );
  if (canary?.release !== undefined)
    return ['After the rollback, each machine gets the updates of its own release.', ...forcing];
  return [
    `To leave a package out: ${skipCommand(group)}`,
    `Then, or to try the same packages again: ${updatesCommand('start', group)}`,
    install === undefined
      ? `That needs install= again. To give the update up instead: ${updatesCommand('abandon', group)}`
      : unattended,
    ...forcing,
  ];
}

function remediesForRepair(
  { group, install, canary }: PackageUpdates,
  machine: string,
  report: PackageReport | undefined,
): string[] {
  const abandon = updatesCommand('abandon', group);
  return [
    `Once the cause is fixed${install ? '' : ' and install= is set again'}, repair the machine and continue: ${updatesCommand('start', group)}`,
    ...(report?.state === 'booted'
      ? [
          `Read a unit's log there: musterctl logs --machine ${machine} UNIT`,
          `If the packages are not at fault: ${updatesCommand('accept', group)}`,
        ]
      : []),
    ...(canary?.release === undefined
      ? [
          `To go on without a package, install its old version there, and run this before start: ${skipCommand(group)}`,
          `To wait for newer versions: ${abandon}`,
        ]
      : [`To end the upgrade, so that the other machines get updates again: ${abandon}`]),
  ];
}

function commandsForAlert(group: string, canary: Canary): string[] {
  // The names come from a machine, and must not become mentions or further lines in a chat.
  const packages = describePackages(canary)
    .replaceAll(/[^\w ,.:+~-]/g, '?')
    .slice(0, 500);
  return [
    `# Packages: ${packages}`,
    'musterctl status',
    skipCommand(group),
    updatesCommand('start', group),
  ];
}

export const findFailedUpgrades: ProblemFinder = ({ snapshot }) =>
  [...snapshot.packageUpdates.values()].flatMap(({ group, install, failedUpgrade }) => {
    if (install === undefined || failedUpgrade === undefined) return [];
    const { release, machines, reasons, at, isRefused } = failedUpgrade;
    const byVersion = Map.groupBy(
      machinesOfGroup(snapshot, group),
      ({ system }) => system?.version,
    );
    const versions = [...byVersion].map(
      ([version = '?', alike]) => `${version} on ${shortList(alike.map(({ id }) => id))}`,
    );
    const mixture = versions.length > 1 ? ` Their versions differ: ${versions.join('; ')}.` : '';
    return {
      subject: group,
      title: `The upgrade to ${release} ${isRefused ? 'was refused by' : 'has failed on'} ${shortList(machines)}`,
      why: `${reasons.join('\n')}\nThe machines get the updates of the release that they have.${mixture}`,
      remedy: [
        `Once the cause is fixed, try again: ${setReleaseCommand(group, release)}`,
        `To do without the upgrade: ${setReleaseCommand(group, '')}`,
      ].join('\n'),
      machines,
      since: at,
    };
  });

export const findLostRollbacks: ProblemFinder = (evidence) =>
  findingsByGroup(evidence, ({ canary, frozenAt }, reports) => {
    const soaking = canary?.soak !== undefined && canary.failure === undefined && canary.machine;
    const report = reports.find((each) => each.id === soaking && each.frozenAt === frozenAt);
    const refusal = report?.undo?.state === 'kept' ? report.undo.refusal : undefined;
    return {
      reports: report === undefined || refusal === undefined ? [] : [report],
      title: 'The update can no longer be rolled back on',
      why: `The soak goes on, but a rollback would be refused, because ${refusal}.`,
      remedy:
        'This ends with the soak. If that fails, the machine keeps the new packages and needs a repair.',
    };
  });

export const findOverdueUpdates: ProblemFinder = (evidence) =>
  findingsByGroup(evidence, (updates, reports) => {
    const limitMs = overdueMs(updates, evidence.snapshot.updateGroups.get(updates.group));
    const late = reports.filter(({ id, securitySince = Infinity }) => {
      // While a machine is pending, the group may not look for newer security updates.
      const pendingSince = updates.pending?.includes(id) === true ? updates.frozenAt : Infinity;
      return evidence.now - Math.min(securitySince, pendingSince) > limitMs;
    });
    const names = late.flatMap(({ plan, keptBack }) => [
      ...plan.map(({ name }) => name),
      ...keptBack,
    ]);
    return {
      reports: late,
      title: 'Updates are overdue on',
      why: `Security updates, or a rollout that delays them, have been waiting for more than ${formatTimeSpan(limitMs)}.\nPending or kept back: ${shortList([...new Set(names)], 8)}`,
      remedy: 'See what the machines wait for: musterctl updates',
    };
  });

/** A rollout needs two windows: one for the canary, and one for the other machines. */
function overdueMs({ soakMs }: PackageUpdates, group: UpdateGroup | undefined): number {
  const window = parseUpdateWindow(group?.window ?? '');
  const isWeekly = typeof window !== 'string' && window.days.size < 7;
  return (isWeekly ? 15 : 3) * dayMs + soakMs;
}

export const findFailingApt: ProblemFinder = (evidence) =>
  findingsByGroup(evidence, ({ group }, reports) => {
    const failing = reports.filter(({ failingSince = Infinity, isDiskFull }) => {
      return evidence.now - failingSince > dayMs && !isDiskFull;
    });
    const isPartial = failing.every(({ sourceError }) => sourceError !== undefined);
    return {
      reports: failing,
      title: `apt has been unable to download ${isPartial ? 'some ' : ''}updates for a day on`,
      why: failing[0]?.sourceError ?? failing[0]?.error ?? 'It is trying again.',
      remedy: `Correct the sources there, and check them: apt-get update\nTo try again now: ${updatesCommand('start', group)}`,
    };
  });

export const findUpdatesWithoutRoom: ProblemFinder = (evidence) =>
  findingsByGroup(evidence, ({ group }, all) => {
    const shortages = all.flatMap((report) => describeShortage(report, group) ?? []);
    return {
      reports: shortages.map(({ report }) => report),
      title: 'There is no room for updates on',
      why: firstFewSentences(shortages, ({ why }) => why).join('\n'),
      remedy: [
        ...new Set(shortages.map(({ remedy }) => remedy)),
        `Then wait for the next download, or install without the window: ${updatesCommand('start', group)}`,
      ].join('\n'),
    };
  });

function describeShortage(report: Report, group: string) {
  const { id, isDiskFull, lacksRoomForUndo, bootShortage } = report;
  if (isDiskFull)
    return {
      report,
      why: `${id} has no room for its downloads in /var/lib/muster-updates.`,
      remedy:
        'Make room on that disk. To see how full it is, run this there: df --output -h /var/lib/muster-updates',
    };
  if (lacksRoomForUndo)
    return {
      report,
      why: `${id} installs no updates, not even security fixes, because it has no room for the old files that a rollback needs.`,
      remedy: `Make room on its root file system, for the new packages and at least 512 MB more. To see what uses it: musterctl disk\nIf the disk is too small for that, do without the rollback: ${updatesCommand('set', group)} rollback=off`,
    };
  if (bootShortage === undefined) return null;
  return {
    report,
    why: `${id} leaves packages out, because ${bootShortage}. It installs the others.`,
    remedy:
      "Enlarge /boot, or purge a kernel that does not run. To list them, run this there: dpkg -l 'linux-image-*'",
  };
}

export const findUnattendedUpgrades: ProblemFinder = (evidence) =>
  findingsByGroup(evidence, (_, reports) => ({
    reports: reports.filter(({ isUnattended }) => isUnattended),
    title: 'unattended-upgrades still installs packages on',
    why: 'These packages reach the machines without a drain or a soak.',
    remedy: 'Run this there: apt-get remove unattended-upgrades',
  }));

type Report = PackageReport & { readonly id: string };

/** @param find - returns the affected machines' reports, and a title that their names complete */
function findingsByGroup(
  { snapshot }: ProblemEvidence,
  find: (
    updates: PackageUpdates,
    reports: readonly Report[],
  ) => Pick<ProblemFinding, 'title' | 'why' | 'remedy'> & { readonly reports: readonly Report[] },
): ProblemFinding[] {
  return [...snapshot.packageUpdates.values()].flatMap((updates) => {
    if (updates.install === undefined) return [];
    const all = machinesOfGroup(snapshot, updates.group).flatMap(({ id, system }) =>
      system?.packages === undefined ? [] : { id, ...system.packages },
    );
    const { reports, title, ...texts } = find(updates, all);
    const machines = reports.map(({ id }) => id).sort();
    if (machines.length === 0) return [];
    return { subject: updates.group, title: `${title} ${shortList(machines)}`, machines, ...texts };
  });
}
