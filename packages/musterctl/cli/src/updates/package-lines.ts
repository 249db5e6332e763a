import { groupBy } from '@muster/core/runtime/group-by';
import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { describePackages, updatesCommand } from '@muster/core/updates/package-rollout';
import { describeUndo, rollbackSetting } from '@muster/core/updates/package-undo';
import type { OsUpdatesBody, PackageSkipsBody } from '@muster/protocol/bodies';
import { labelAndEscape } from '@muster/cli-base/output/machine-label';
import { formatTable } from '@muster/cli-base/output/table';
import { ageText } from '@muster/cli-base/output/time-text';
import { osReleaseLines } from './release-lines.ts';

type Rollout = NonNullable<OsUpdatesBody['packageRollouts']>[number];
type Row = OsUpdatesBody['machines'][number];

interface Display {
  readonly nameOf: (id: string) => string;
  readonly now: number;
}

/** The part of `musterctl updates` about packages: each group's rollout, and what is pending. */
export function packageLines(body: OsUpdatesBody, display: Display): string[] {
  const { packageRollouts = [], machines } = body;
  return packageRollouts.flatMap((rollout) => {
    const rows = machines.filter(({ group }) => group === rollout.group);
    const notes = [
      `Packages of the group ${rollout.group}: ${packageSettings(rollout)}, downloaded ${ageText(rollout.frozenAt, display.now)} ago`,
      ...stageLines(rollout, display),
      ...osReleaseLines(rollout, rows),
      ...rollbackLines(rollout, rows),
      ...leftOutLines(rollout, rows),
    ];
    const table = pendingTable(rows, display);
    return ['', ...notes.map((note) => labelAndEscape(note, display.nameOf)), ...table];
  });
}

export function packageSettings(rollout: Rollout): string {
  const { install, soakMs, release } = rollout;
  const soak = formatTimeSpan(soakMs).replaceAll(' ', '');
  return `install=${install ?? 'off'} soak=${soak} rollback=${rollbackSetting(rollout)}${release ? ` release=${release}` : ''}`;
}

export function listSkippedVersions(versions: PackageSkipsBody['versions']): string {
  return versions.map(({ source, version }) => `${source} ${version}`).join(', ');
}

/** Says how far the rollbacks are, and what the other machines could take back. */
function rollbackLines({ canary, stage }: Rollout, rows: readonly Row[]): string[] {
  const undos = canary?.undos ?? [];
  const isOver = stage === 'abandoned' && undos.every((undo) => undo.stage === 'done');
  if (undos.length > 0 && !isOver) return undos.map(describeUndo);
  return [...groupBy(rows, undoAbility)].flatMap(([ability, alike]) =>
    ability === null
      ? []
      : `Rollback on ${shortList(alike.map(({ machine }) => machine))}: ${ability}`,
  );
}

function undoAbility({ packages }: Row): string | null {
  if (packages?.undo === undefined) return null;
  const { state, refusal, bootsOnce, warning, stickyUnits } = packages.undo;
  if (refusal !== undefined) return `not possible, because ${refusal}`;
  const sticky =
    stickyUnits.length === 0
      ? ''
      : `; this ends when ${stickyUnits.length > 1 ? 'one of ' : ''}${shortList(stickyUnits)} has started with an updated program, which may convert its data`;
  const limit = warning === undefined ? sticky : `${sticky}; ${warning}`;
  if (state === 'kept') return `the old files are kept${limit}`;
  if (state !== 'none') return null;
  const boot = bootsOnce
    ? 'and also a system that fails to boot'
    : 'but not a system that fails to boot, and a new kernel only with GRUB';
  return `packages, ${boot}${limit}`;
}

function leftOutLines({ skipped = [] }: Rollout, rows: readonly Row[]): string[] {
  const where = (some: readonly Row[]): string => shortList(some.map(({ machine }) => machine));
  const keptBack = [...new Set(rows.flatMap(({ packages }) => packages?.keptBack ?? []))]
    .filter((name) => !skipped.some(({ source }) => source === name))
    .sort();
  const withoutGrub = rows.filter(({ packages }) => packages?.grubNeedsDisk);
  const lines: string[] = [];
  if (skipped.length > 0) lines.push(`Skipped: ${listSkippedVersions(skipped)}`);
  if (keptBack.length > 0)
    lines.push(`Left out (held, skipped, unavailable or in conflict): ${keptBack.join(', ')}`);
  for (const [error, some] of groupBy(rows, ({ packages }) => packages?.sourceError ?? ''))
    if (error !== '') lines.push(`A source is left out on ${where(some)}: ${error}`);
  for (const [shortage, some] of groupBy(rows, ({ packages }) => packages?.bootShortage ?? ''))
    if (shortage !== '') lines.push(`Packages are left out on ${where(some)}: ${shortage}.`);
  if (withoutGrub.length > 0)
    lines.push(
      `GRUB is left out on ${where(withoutGrub)}, because it is not set up for a disk that exists. Run this there: dpkg-reconfigure grub-pc (with EFI on Ubuntu: shim-signed)`,
    );
  return lines;
}

function stageLines({ stage, group, canary, pending }: Rollout, { now }: Display): string[] {
  if (stage === 'downloading') return ['The machines are downloading their updates.'];
  if (canary === null) {
    const left = `${pending.length} ${pending.length === 1 ? 'machine has' : 'machines have'}`;
    return pending.length === 0 ? [] : [`${left} packages to install.`];
  }
  const { machine, soakEndsAt, othersFollowAt, notExercised, failure, repeatedFor = [] } = canary;
  const list = describePackages(canary);
  const command = (verb: string): string => `\`${updatesCommand(verb, group)}\``;
  const inWords = (at: number): string => formatTimeSpan(roundSpan(Math.max(0, at - now)));
  if (stage === 'abandoned')
    return [
      `The rollout is abandoned until ${command('start')}, or until there is an update for one of: ${list}`,
    ];
  if (stage === 'stopped') {
    const ways = '`musterctl status` lists the ways to continue.';
    const { retryAt } = canary;
    const retry = retryAt === undefined ? [] : [`It is tried once more in ${inWords(retryAt)}.`];
    return [`The rollout has stopped at ${machine}, with ${list}.`, failure ?? '', ...retry, ways];
  }
  if (stage !== 'soaking') return [`${machine} is the canary for ${list}.`];
  if (canary.waitsFor !== undefined)
    return [
      ...canary.waitsFor.map((fault) => `The soak of ${list} on ${machine} waits: ${fault}.`),
      `It begins again after some minutes without a failure. To end it: ${command('accept')}`,
    ];
  if (soakEndsAt === null) return [`Services are moving to ${machine}, which then soaks ${list}.`];
  return [
    `${machine} soaks ${list} for another ${inWords(soakEndsAt)}.`,
    ...repeatedFor.map((service) => `The soak began again, because ${service} has crashed once.`),
    ...(othersFollowAt === null
      ? []
      : [`The other machines follow in ${inWords(othersFollowAt)}.`]),
    ...(notExercised.length === 0
      ? []
      : [`The soak does not exercise ${shortList(notExercised, 20)}.`]),
  ];
}

function roundSpan(ms: number): number {
  const unit = ms > 120_000 ? 60_000 : 1000;
  return Math.ceil(ms / unit) * unit;
}

function pendingTable(rows: readonly Row[], { nameOf }: Display): string[] {
  const changes = rows.flatMap(({ machine, packages }) => {
    const isDone = packages?.state === 'installed' || packages?.state === 'booted';
    // The hundreds of packages of a release upgrade would push its summary off the screen.
    if (isDone || packages?.upgrade !== undefined) return [];
    return packages?.changes.map((change) => ({ machine, ...change })) ?? [];
  });
  const alike = groupBy(changes, ({ name, from, to }) => `${name} ${from} ${to}`);
  const lines = [...alike]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, all]) => {
      const [{ name, from, to, isSecurity }] = all;
      const where = shortList(all.map(({ machine }) => nameOf(machine)));
      return [name, from ?? '-', to, isSecurity ? 'yes' : 'no', where].map(escapeControls);
    });
  const header = ['PACKAGE', 'INSTALLED', 'NEW', 'SECURITY', 'PENDING ON'];
  return lines.length === 0 ? [] : ['', ...formatTable(header, lines, false)];
}
