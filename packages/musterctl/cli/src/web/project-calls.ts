import type { ApiClient } from '@muster/client/client';
import { projectNamePattern } from '@muster/core/model/project';
import type { JournalLine } from '@muster/protocol/journal';
import { formatJournalEntry, missingJournalMessage } from '@muster/cli-base/output/journal-lines';
import { FailureLogCache } from '@muster/deploy/projects/failure-logs';
import { addFileLocations, nullLineMapper } from '@muster/deploy/projects/located-plan';
import { withFileChanges } from '@muster/deploy/projects/plan-files';
import { planLines, planWarningLines } from '@muster/deploy/projects/plan-lines';
import { restoreHoldNotice } from '@muster/cli-base/progress/wait-for-hold';
import { asPlainObject } from './allowed-calls.ts';
import { compareRevisions } from './compare-revisions.ts';
import { httpError } from './guards.ts';

/*
 * The calls that `musterctl web` answers itself, so that the page shows the same texts as the
 * command line. All responses can contain secrets.
 */

/** How many of its latest lines each machine contributes to the log of a project. */
const journalLinesPerMachine = 300;
/** A rollback on the page removes the same units as `rollout undo`. */
const defaults = { overlays: [] };

/** Returns the response to a read about a project, or null if there is no such call. */
export function readAboutProject(client: ApiClient, path: string, query: URLSearchParams) {
  const [from, to] = [Number(query.get('from')), Number(query.get('to'))];
  if (path === '/undo') return readUndoPlan(client, projectIn(query), to);
  if (path === '/failure-log') return readFailureLog(client, projectIn(query));
  if (path !== '/diff') return null;
  return compareRevisions(client, projectIn(query), from, to).then((lines) => ({ lines }));
}

async function readUndoPlan(client: ApiClient, project: string, undo: number) {
  const body = await client.planProject(project, { undo, defaults });
  const sources = { local: new Map(), cluster: client };
  const plan = await withFileChanges(addFileLocations(body, nullLineMapper), {}, sources);
  const style = { machineOf: await hostNamer(client), hasColour: false, isFull: false };
  const { id, base, hasChanges, refusals } = plan;
  const lines = [...planLines(plan, style), ...planWarningLines(plan)];
  if (plan.changes.some(({ action, isLeft }) => action === 'leave' || isLeft === true))
    lines.push(
      `To remove the units that are left, use: musterctl rollout undo --prune ${project} ${undo}`,
    );
  if (plan.isHeld === true) lines.push(restoreHoldNotice);
  return { id, base, hasChanges, refusals, lines };
}

/** Applies the plan of an undo that the page has shown. No other field reaches musterd. */
export function undoProject(client: ApiClient, query: URLSearchParams, body: unknown) {
  const { undo, base, plan } = asPlainObject(body);
  if (typeof undo !== 'number' || typeof base !== 'number' || typeof plan !== 'string')
    throw httpError(403, 'the page can only roll back to a stored revision; use musterctl');
  return client.applyProject(projectIn(query), { undo, base, plan, defaults });
}

async function readFailureLog(client: ApiClient, project: string) {
  const [rollout, runs] = [await client.rollout(project), new FailureLogCache(client)];
  await runs.fetch(rollout);
  return { lines: rollout.units.flatMap(({ failure }) => runs.linesOf(failure)) };
}

/** Follows a project's log in the format `short-unix`, with the unit in place of the host. */
export async function* followProjectJournal(
  client: ApiClient,
  query: URLSearchParams,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const request = { project: projectIn(query), lines: journalLinesPerMachine, follow: true };
  const hostOf = await hostNamer(client);
  const textOf = (line: JournalLine): string[] => {
    if (line.type === 'missing')
      return [`-- ${missingJournalMessage(line, hostOf(line.machine), Date.now())}\n`];
    if (line.type === 'error') return [`-- ${line.message}\n`];
    if (line.type !== 'entry') return [];
    const { _SYSTEMD_USER_UNIT: userUnit, _SYSTEMD_UNIT: own, UNIT, USER_UNIT } = line.fields;
    const isSystemd = (userUnit ?? own) === 'init.scope';
    const unit = isSystemd ? (UNIT ?? USER_UNIT) : (userUnit ?? own ?? UNIT);
    const source = typeof unit === 'string' ? unit.replace(/\s/g, '') : '-';
    const head = `${(line.at / 1e6).toFixed(6)} ${source} ${isSystemd ? 'systemd' : 'program'}: `;
    const parts = formatJournalEntry(line, 'cat', '').split('\n');
    return parts.map((part) => `${head}${part}\n`);
  };
  for await (const lines of client.mergedJournal(request, signal))
    yield lines.flatMap(textOf).join('');
}

async function hostNamer(client: ApiClient): Promise<(id: string) => string> {
  const names = new Map((await client.machines()).map(({ id, hostname }) => [id, hostname]));
  return (id) => names.get(id) ?? id.slice(0, 8);
}

export function projectIn(query: URLSearchParams): string {
  const project = query.get('project') ?? '';
  if (projectNamePattern.test(project)) return project;
  throw httpError(400, 'the parameter project must be the name of a project');
}
