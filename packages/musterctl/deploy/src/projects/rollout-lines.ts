import { isUndoDue } from '@muster/core/projects/atomic-undo';
import { describeFollowedSource } from '@muster/core/status/follow-phrase';
import { escapeControls } from '@muster/core/text/printable';
import type {
  FollowStatusBody,
  ProjectsBody,
  ProjectRevisionsBody,
  RolloutBody,
} from '@muster/protocol/bodies';
import { groupInOrder, shortNameList } from '@muster/cli-base/output/fold-names';
import { labelAndEscape } from '@muster/cli-base/output/machine-label';
import { shorten } from '@muster/cli-base/output/plain-text';
import { formatTable } from '@muster/cli-base/output/table';
import type { TableCell } from '@muster/cli-base/output/table';
import { ageText } from '@muster/cli-base/output/time-text';
import { attemptLines } from './attempt-lines.ts';

type Summary = ProjectsBody['projects'][number];
type Source = Pick<Summary, 'origin' | 'subject' | 'restores'>;

export interface RolloutFormatOptions {
  readonly hasColour: boolean;
  /** The current time in ms since the epoch. */
  readonly now: number;
}

const stateWidth = 50;
const subjectWidth = 60;
/** A rollout with more units is shown in groups. */
const mostRows = 30;

/** Formats a line such as `Project shop, revision 13, from 3f9a2c1 "web: more memory"`. */
export function revisionHeading(body: Source & Pick<Summary, 'project' | 'number'>): string {
  return `Project ${body.project}, revision ${body.number}${revisionOriginText(body)}`;
}

/** Formats the undo target and commit of a revision. The text is empty or begins with a comma. */
export function revisionOriginText(source: Source): string {
  const { origin, subject, restores } = source;
  const undo = restores === null ? '' : `, back to revision ${restores}`;
  if (origin.commit === undefined) return undo;
  const quoted = subject === null ? '' : ` "${shorten(escapeControls(subject), subjectWidth)}"`;
  return `${undo}, from ${commitText(source)}${quoted}`;
}

export function projectTableLines(
  projects: readonly Summary[],
  style: RolloutFormatOptions,
): string[] {
  const rows = projects.map((each) => [
    each.project,
    String(each.number),
    commitText(each),
    stateCell(each.state, shorten(stateText(each) + rolledBackNote(each), stateWidth)),
    ageText(each.since, style.now),
  ]);
  return formatTable(['PROJECT', 'REVISION', 'COMMIT', 'STATE', 'SINCE'], rows, style.hasColour);
}

export function revisionHistoryLines(
  { revisions }: ProjectRevisionsBody,
  style: RolloutFormatOptions,
): string[] {
  const rows = revisions.map((each) => [
    String(each.number),
    commitText(each),
    stateCell(each.state),
    String(each.changed),
    escapeControls(each.origin.by),
    ageText(each.origin.at ?? null, style.now),
    each.restores === null
      ? shorten(escapeControls(each.subject ?? '-'), subjectWidth)
      : `(back to revision ${each.restores})`,
  ]);
  const header = ['REVISION', 'COMMIT', 'STATE', 'CHANGED', 'BY', 'AGE', 'SUBJECT'];
  return formatTable(header, rows, style.hasColour);
}

/** Shows one rollout with its units. */
export function rolloutLines(
  rollout: RolloutBody,
  style: RolloutFormatOptions & {
    readonly machineOf: (id: string) => string;
    readonly isFull: boolean;
  },
): string[] {
  const { machineOf } = style;
  const { units } = rollout;
  const isGrouped = !style.isFull && units.length > mostRows;
  const groups = groupInOrder(units, ({ unit, to, state, reason }) =>
    isGrouped ? `${to} ${state} ${reason}` : unit,
  );
  const rows = groups.map((group) => [
    shortNameList(group.map(({ unit }) => unit)),
    group[0].to ?? 'destroyed',
    stateCell(group[0].state),
    machineNameOrCount([...new Set(group.flatMap(({ machines }) => machines))], machineOf) ?? '-',
    labelAndEscape(group[0].reason ?? '-', machineOf),
  ]);
  const header = ['UNIT', 'TO BE', 'STATE', 'MACHINE', 'REASON'];
  return [
    ...rolloutSummaryLines(rollout, style.now),
    ...(rows.length === 0 ? [] : ['', ...formatTable(header, rows, style.hasColour)]),
  ];
}

/** Formats the revision of a project, who applied it, and how far its rollout is. */
export function rolloutSummaryLines(rollout: RolloutBody, now: number): string[] {
  const { by, at } = rollout.origin;
  const { undoes, notUndone, follows } = rollout;
  return [
    revisionHeading(rollout),
    `  Applied: by ${escapeControls(by)}${at === undefined ? '' : `, ${ageText(at, now)} ago`}`,
    `  State: ${stateText(rollout)}`,
    ...(follows
      ? [`  Follows: ${describeFollowedSource(follows)}`, `  Synced by: ${follows.unit}`].map(
          escapeControls,
        )
      : []),
    ...attemptLines(rollout.attempt),
    ...(undoes
      ? [labelAndEscape(`  Rolls back: revision ${undoes.number}, which has failed: ${undoes.why}`)]
      : []),
    ...(notUndone && rollout.state !== 'done'
      ? [labelAndEscape(`  Not rolled back: ${notUndone}`)]
      : []),
  ];
}

/** The line of `musterctl status` for a rollout that is not done. */
export function unfinishedRolloutLine(summary: Summary): string {
  return `  Rollout of ${summary.project}, revision ${summary.number}: ${stateText(summary)}`;
}

/** The line of `musterctl status` for a project that follows git. */
export function followedProjectLine(follows: FollowStatusBody & { project: string }): string {
  return escapeControls(`  Project ${follows.project} follows ${describeFollowedSource(follows)}`);
}

/** Returns the label of a single machine, "N machines" for several, or null for none. */
export function machineNameOrCount(
  ids: readonly string[],
  machineOf: (id: string) => string,
): string | null {
  if (ids[0] === undefined) return null;
  return ids.length === 1 ? machineOf(ids[0]) : `${ids.length} machines`;
}

function stateText(summary: Summary): string {
  const { state, why } = summary;
  if (why === null) return state;
  return `${isUndoDue(summary) ? 'failed, a rollback is next' : state}: ${labelAndEscape(why)}`;
}

function rolledBackNote({ state, undoes }: Summary): string {
  return state === 'done' && undoes ? `: revision ${undoes.number} was rolled back` : '';
}

function stateCell(state: string, text = state): TableCell {
  if (['stuck', 'failed', 'blocked'].includes(state)) return { text, colour: 'red' };
  return ['rolling', 'changing'].includes(state) ? { text, colour: 'yellow' } : text;
}

function commitText({ origin }: Source): string {
  return escapeControls(origin.commit?.replace(/^([0-9a-f]{7})[0-9a-f]*/, '$1') ?? '-');
}
