import { escapeControls } from '@muster/core/text/printable';
import { formatTimeSpan } from '@muster/core/text/time-span';
import type { OsUpdatesBody } from '@muster/protocol/bodies';
import { labelAndEscape, machineLabel } from '@muster/cli-base/output/machine-label';
import { formatTable } from '@muster/cli-base/output/table';
import type { TableCell } from '@muster/cli-base/output/table';
import { ageText } from '@muster/cli-base/output/time-text';
import { outdatedUnitLines } from './outdated-lines.ts';
import { packageLines, packageSettings } from './package-lines.ts';

export type MachineOsUpdateRow = OsUpdatesBody['machines'][number];
type Rollout = NonNullable<OsUpdatesBody['packageRollouts']>[number];
type Group = OsUpdatesBody['groups'][number];

/** The output of `musterctl updates`: a table of groups, and one of machines. */
export function osUpdateStatusLines(
  body: OsUpdatesBody,
  now: number,
  hasColour: boolean,
): string[] {
  const { groups, machines, absent = [], packageRollouts: rollouts = [] } = body;
  const nameOf = hostnameLookup(body);
  const inUse = [...machines, ...absent].flatMap(({ group }) => group ?? []);
  const names = [...new Set([...groups.map(({ name }) => name), ...inUse])].sort();
  const groupRows = names.map((name) => {
    const group = groups.find((each) => each.name === name);
    const state = groupState(body, name, group, nameOf);
    return [name, String(group?.slots ?? '-'), group?.windowState ?? '-', state];
  });
  const ifSeveral = (cell: string): string[] => (names.length > 1 ? [cell] : []);
  const rows = machines.map((each) => [
    nameOf(each.machine),
    ...ifSeveral(each.group),
    stateCell(
      each,
      rollouts.find(({ canary }) => canary?.machine === each.machine),
    ),
    ageText(each.since, now),
    escapeControls(
      `${each.version ?? '-'}${each.nextVersion === null ? '' : ` -> ${each.nextVersion}`}`,
    ),
    escapeControls(each.kernel ?? '-'),
    osUpdateReasonText(each, nameOf),
  ]);
  const absentRows = absent.map(({ machine, group }) => [
    nameOf(machine),
    ...ifSeveral(group ?? '-'),
    'absent',
    '-',
    '-',
    '-',
    '',
  ]);
  const header = ['MACHINE', ...ifSeveral('GROUP'), 'STATE', 'SINCE', 'VERSION', 'KERNEL', 'WHY'];
  return [
    ...formatTable(['GROUP', 'SLOTS', 'WINDOW', 'STATE'], groupRows, hasColour),
    '',
    ...formatTable(header, [...rows, ...absentRows], hasColour),
    ...packageLines(body, { nameOf, now }),
    ...outdatedUnitLines(body, nameOf),
  ];
}

/** The lines of `musterctl status` for machines that are being rebooted. */
export function rebootStatusLines(body: OsUpdatesBody): string[] {
  const nameOf = hostnameLookup(body);
  return body.machines
    .filter(({ task, state }) => task === 'reboot' && state !== 'waiting')
    .map(
      (each) =>
        `  Reboot of ${nameOf(each.machine)}: ${each.state}, ${osUpdateReasonText(each, nameOf)}`,
    );
}

export function updateGroupLines(name: string, group: Group | null, body: OsUpdatesBody): string[] {
  if (group === null)
    return [`Updates of the group ${name} are off: no machine of it is rebooted unasked.`];
  const { slots, zone, window, settleMs, paused, windowState } = group;
  const rollout = body.packageRollouts?.find((each) => each.group === name && each.install);
  const settings = [
    `slots=${slots}`,
    ...(zone === null ? [] : [`zone=${zone}`]),
    ...(window === null ? [] : [`window="${window}"`]),
    `settle=${formatTimeSpan(settleMs).replaceAll(' ', '')}`,
    ...(rollout === undefined ? [] : [packageSettings(rollout)]),
  ];
  return [
    `Updates of the group ${name} are ${paused === null ? 'on' : 'paused'}: ${settings.join(' ')}`,
    ...(window === null ? [] : [`The window is ${windowState}.`]),
  ];
}

export function hostnameLookup({ machines, absent = [] }: OsUpdatesBody): (id: string) => string {
  const names = new Map(
    [...machines, ...absent].map(({ machine, hostname }) => [machine, hostname]),
  );
  return (id) => escapeControls(names.get(id) ?? machineLabel(id));
}

export function osUpdateReasonText(
  { why, problem, ailment, moved, of }: MachineOsUpdateRow,
  nameOf: (id: string) => string,
): string {
  const progress =
    of === 0 ? null : `${moved} of ${of} ${of === 1 ? 'unit has' : 'units have'} moved`;
  const parts = [problem, progress, why === ailment ? null : why];
  return labelAndEscape(parts.filter((part) => part !== null).join('; '), nameOf);
}

function groupState(
  body: OsUpdatesBody,
  name: string,
  group: Group | undefined,
  nameOf: (id: string) => string,
): TableCell {
  const isOwn = (row: { readonly group: string | null }): boolean => row.group === name;
  const machines = body.machines.filter(isOwn);
  const absent = body.absent?.filter(isOwn).length ?? 0;
  const stopped = body.packageRollouts?.find((each) => isOwn(each) && each.stage === 'stopped');
  const stoppedAt = stopped?.canary?.machine;
  const current = machines.filter(({ state }) => state === 'updated').length;
  const count = `${current} of ${machines.length + absent} current${absent === 0 ? '' : `, ${absent} down`}`;
  const unwell = stoppedAt ?? machines.find(({ problem }) => problem !== null)?.machine;
  if (unwell !== undefined)
    return { text: `${count}, stopped at ${nameOf(unwell)}`, colour: 'red' };
  if (group === undefined) return 'Updates are off. To turn them on: musterctl updates set';
  return group.paused === null
    ? count
    : { text: `${count}, paused by ${group.paused.by}`, colour: 'yellow' };
}

/** @param rollout - the package rollout whose canary the machine is */
function stateCell(
  { machine, state, problem, task }: MachineOsUpdateRow,
  rollout?: Rollout,
): TableCell {
  const { stage, canary } = rollout ?? {};
  const isUndone = canary?.undos?.find((undo) => undo.machine === machine)?.stage === 'done';
  if (stage === 'stopped' && !isUndone && task !== 'reboot')
    return { text: 'failed', colour: 'red' };
  if (stage === 'soaking') return { text: 'soaking', colour: 'yellow' };
  // Say "current", because `updated` only means that no reboot is needed.
  if (state === 'updated') return 'current';
  if (problem !== null) return { text: state, colour: 'red' };
  return task === 'reboot' && state !== 'waiting' ? { text: state, colour: 'yellow' } : state;
}
