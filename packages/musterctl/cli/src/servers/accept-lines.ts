import { startsAfterAcceptance } from '@muster/core/acceptance/preview';
import { escapeControls } from '@muster/core/text/printable';
import type { RestoreStatusBody } from '@muster/protocol/bodies';
import { groupInOrder, shortNameList } from '@muster/cli-base/output/fold-names';
import { formatTable } from '@muster/cli-base/output/table';
import { isRestoreOnHold } from '@muster/cli-base/progress/wait-for-hold';

export type RestorePreviewRow = RestoreStatusBody['copies'][number];

/** A table with more rows than this groups its units. */
const maxRows = 40;
const maxNames = 10;

const keptReasons: Readonly<Record<string, string>> = {
  'kept-unknown': 'the backup does not know it',
  'kept-other-text': 'the backup has another unit file',
  'kept-stopped': 'the backup has it stopped',
  'kept-second': 'it runs on another machine too',
  follows: 'the backup has it elsewhere',
  stops: 'it is about to be stopped',
};

const otherEffects: Readonly<Record<string, string>> = {
  follows: 'run on: the backup has it elsewhere',
  starts: 'start: only the backup has it',
  'starts-elsewhere': 'start elsewhere',
  waits: 'wait: it can only run there',
  stops: 'be stopped: that was asked for during the pause',
};

/** Checks whether a copy keeps its pre-restore file after the hold, until --replace releases it. */
export function staysKeptAfterHold({ outcome }: RestorePreviewRow): boolean {
  return outcome.startsWith('kept-');
}

/** Formats a table of what ending the hold, or a release, will do to each copy. */
export function restorePreviewTable(
  body: RestoreStatusBody,
  copies: readonly RestorePreviewRow[],
): string[] {
  // Units of missing machines are omitted, because a separate sentence covers them.
  const shown = copies.filter((each) => each.outcome !== 'starts-elsewhere' || each.mayRunAgain);
  return tableOf(body, 'WILL', shown, effectOf);
}

export function keptCopiesTable(
  body: RestoreStatusBody,
  copies: readonly RestorePreviewRow[],
): string[] {
  return tableOf(body, 'UNMANAGED BECAUSE', copies, (copy) => `${reasonOf(copy)}${downNote(copy)}`);
}

function effectOf(copy: RestorePreviewRow): string {
  const { outcome, isReleased, mayRunAgain, mayHaveOldData } = copy;
  if (isReleased === true)
    return `${outcome === 'kept-other-text' ? 'be replaced' : 'be stopped'}: ${reasonOf(copy)}`;
  if (staysKeptAfterHold(copy)) return `be unmanaged: ${reasonOf(copy)}${downNote(copy)}`;
  const twice = mayRunAgain === true ? '; if this job ran since the backup, it runs twice' : '';
  const old = mayHaveOldData === true ? '; if it has moved since, its data are old' : '';
  return `${otherEffects[outcome] ?? outcome}${twice}${old}`;
}

const reasonOf = ({ outcome }: RestorePreviewRow): string => keptReasons[outcome] ?? outcome;
const downNote = ({ isDown }: RestorePreviewRow): string =>
  isDown === true ? '; it does not run' : '';

function tableOf(
  body: RestoreStatusBody,
  heading: string,
  copies: readonly RestorePreviewRow[],
  textOf: (copy: RestorePreviewRow) => string,
): string[] {
  if (copies.length === 0) return [];
  const byMachine = (): RestorePreviewRow[][] =>
    groupInOrder(copies, (each) => `${textOf(each)} ${each.machine}`);
  let groups = copies.length > maxRows ? byMachine() : copies.map((copy) => [copy]);
  if (groups.length > maxRows) groups = groupInOrder(copies, textOf);
  const rows = groups.map((group) => {
    const machines = [...new Set(group.map(({ machine }) => machineDisplayName(body, machine)))];
    return [
      shortNameList([...new Set(group.map(({ unit }) => unit))]),
      machines.length === 1 ? machines.join() : `${machines.length} machines`,
      group.slice(0, 1).map(textOf).join(),
    ];
  });
  const folded = rows.length < copies.length ? ['With -o json, each unit is listed.'] : [];
  return [...formatTable(['UNIT', 'MACHINE', heading], rows, false), ...folded];
}

/** Returns notes on the cordons, rollouts and rolling updates that resume after the hold. */
export function resumingWorkNotes(body: RestoreStatusBody): string[] {
  const { cordoned, rollouts, rolling = [], undone = [] } = body;
  const notes: string[] = [];
  if (isRestoreOnHold(body) && body.copies.some(startsAfterAcceptance))
    notes.push('To keep a unit from starting, stop it first: musterctl stop UNIT');
  if (body.copies.some(({ outcome }) => outcome === 'waits'))
    notes.push('A waiting unit with Backup= gets its data afterwards: musterctl data restore UNIT');
  if (cordoned.length > 0)
    notes.push(`As in the backup, ${machineList(body, cordoned)} will get no new units.`);
  if (rollouts.length > 0) {
    notes.push(
      `The rollout of ${listOf(rollouts)} goes on as in the backup.`,
      'To roll it back first: musterctl rollout undo --prune PROJECT',
      'If the project has no earlier revision: musterctl destroy --project PROJECT',
    );
  }
  if (undone.length > 0)
    notes.push(
      `The rollout of ${listOf(undone)} is rolled back: that was asked for during the pause.`,
    );
  if (rolling.length > 0)
    notes.push(`A rolling change goes on, and restarts ${shortNameList(rolling)}.`);
  return notes;
}

/** Names the machines that have not joined since `--new-keys`. */
export function oldKeysNotes(body: RestoreStatusBody): string[] {
  if (body.withOldKeys === undefined) return [];
  return [
    `The old keys still open ${machineList(body, body.withOldKeys)}. Run "musterctl join" with a new token there, or "musterctl machine forget" for a machine that is lost.`,
  ];
}

export function machineDisplayName(
  { hostnames }: RestoreStatusBody,
  machine: string | null,
): string {
  return machine === null ? '-' : escapeControls(hostnames[machine] ?? machine.slice(0, 8));
}

export function machineList(body: RestoreStatusBody, ids: readonly string[]): string {
  return listOf(ids.map((id) => machineDisplayName(body, id)).sort());
}

function listOf(names: readonly string[]): string {
  const rest = names.length - maxNames;
  const words = rest > 1 ? [...names.slice(0, maxNames), `${rest} more`] : names;
  return [words.slice(0, -1).join(', '), words.at(-1)].filter(Boolean).join(' and ');
}
