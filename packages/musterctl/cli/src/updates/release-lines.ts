import { groupBy } from '@muster/core/runtime/group-by';
import { shortList } from '@muster/core/text/first-few';
import { formatBytes } from '@muster/core/text/quantities';
import { setReleaseCommand, updatesCommand } from '@muster/core/updates/package-rollout';
import type { OsUpdatesBody } from '@muster/protocol/bodies';

type Rollout = NonNullable<OsUpdatesBody['packageRollouts']>[number];
type Row = OsUpdatesBody['machines'][number];
type Packages = NonNullable<Row['packages']>;

/** The packages whose version tells that of a runtime or a database. */
const runtimes = new Set([
  'default-jre-headless',
  'haproxy',
  'mariadb-server',
  'nodejs',
  'php-cli',
  'podman',
  'postgresql',
  'python3',
  'redis-server',
  'ruby',
  'sqlite3',
]);

/** The lines of `musterctl updates` about a release upgrade that is pending or has failed. */
export function osReleaseLines(rollout: Rollout, rows: readonly Row[]): string[] {
  const { group, failedUpgrade } = rollout;
  if (failedUpgrade !== undefined) {
    const { release, isRefused, reasons } = failedUpgrade;
    return [
      `The upgrade to ${release} ${isRefused ? 'was refused' : 'has failed'}.`,
      ...reasons,
      `To try again: ${setReleaseCommand(group, release)}`,
    ];
  }
  // The machines keep the plan of a cancelled upgrade until the next freeze.
  if (rollout.upgrade === undefined) return [];
  const waiting = rows.flatMap(({ machine, packages }) =>
    packages?.state === 'ready' && packages.upgrade !== undefined && !packages.undo?.cause
      ? { machine, packages, upgrade: packages.upgrade }
      : [],
  );
  return [...groupBy(waiting, ({ upgrade }) => upgrade.from)].flatMap(([from, all]) => {
    const [{ upgrade: first }] = all;
    const count = Math.max(...all.map(({ packages }) => packages.changes.length));
    const bytes = Math.max(...all.map(({ upgrade }) => upgrade.neededBytes));
    const list = (
      title: string,
      itemsOf: (each: (typeof all)[number]) => readonly string[],
    ): string[] =>
      [...groupBy(all, (each) => itemsOf(each).join(', '))].flatMap(([items, some]) =>
        items === ''
          ? []
          : `  ${title}${some.length < all.length ? ` on ${machinesOf(some)}` : ''}: ${items}`,
      );
    return [
      `Upgrade from ${from} to ${first.to} on ${machinesOf(all)}: up to ${count} packages and ${formatBytes(bytes, 'up')} of disk space`,
      ...list('New versions', ({ packages }) => runtimeChanges(packages)),
      ...list('Removed', ({ upgrade }) => upgrade.removals),
      ...list('Sources that stay as they are', ({ upgrade }) => upgrade.vendorSources),
      ...all.flatMap(({ machine, upgrade: { stickyUnits } }) =>
        stickyUnits.length === 0
          ? []
          : `  No rollback on ${machine} after its reboot, because these get a new program: ${stickyUnits.join(', ')}`,
      ),
    ];
  });
}

function machinesOf(rows: readonly Pick<Row, 'machine'>[]): string {
  return shortList(rows.map(({ machine }) => machine));
}

function runtimeChanges({ changes }: Packages): string[] {
  const short = (version: string): string =>
    /^(?:\d+:)?(\d+(?:\.\d+)?)/.exec(version)?.[1] ?? version;
  return changes
    .flatMap(({ name, from, to }) =>
      runtimes.has(name) && from !== null && short(from) !== short(to)
        ? `${name} ${short(from)} -> ${short(to)}`
        : [],
    )
    .sort();
}

/** Says what follows from `updates set release=`, with or without a codename. */
export function osReleaseAdvice(
  { groups, packageRollouts }: OsUpdatesBody,
  group: string,
): string[] {
  const { release, canary } = packageRollouts?.find((each) => each.group === group) ?? {};
  if (release == null) {
    if (canary?.release === undefined || canary.failure !== null) return [];
    return [
      `The canary has begun, and finishes its upgrade. To roll that back after its reboot: ${updatesCommand('undo', group)}`,
    ];
  }
  if (canary?.failure != null)
    return ['The upgrade waits, because the last update has stopped: see `musterctl updates`.'];
  const { isOpen, paused } = groups.find(({ name }) => name === group) ?? {};
  let start = 'The first machine begins in the window.';
  if (isOpen)
    start = `The first machine then begins at once, unless you run \`${updatesCommand('pause', group)}\`.`;
  if (paused) start = `No machine begins before \`${updatesCommand('resume', group)}\`.`;
  return [
    `Once the machines have downloaded ${release}, \`musterctl updates\` shows what changes, and whether a stateful unit forbids a rollback.`,
    start,
    `To cancel the upgrade: ${setReleaseCommand(group, '')}`,
  ];
}
