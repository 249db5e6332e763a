import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { startsAfterAcceptance } from '@muster/core/acceptance/preview';
import type { RestoreStatusBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { shellQuote } from '@muster/cli-base/connection/ssh-arguments';
import { confirm } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import { isRestoreOnHold, waitForEndOfRestoreHold } from '@muster/cli-base/progress/wait-for-hold';
import { selectUnits } from '../units/select-units.ts';
import {
  forgottenJobLines,
  keptCredentialLines,
  revocationLines,
  describeStickyDataLocations,
} from './accept-differences.ts';
import {
  restorePreviewTable,
  keptCopiesTable,
  machineList,
  oldKeysNotes,
  resumingWorkNotes,
  staysKeptAfterHold,
} from './accept-lines.ts';
import type { RestorePreviewRow } from './accept-lines.ts';
import { finishRelease, releaseNextCopies } from './release-kept.ts';
import { saveKeptFiles } from './save-kept.ts';
import type { SavedUnitFile } from './save-kept.ts';

export interface AcceptRestoreOptions extends ConfirmOptions, OutputOptions {
  readonly save?: string;
  readonly replace?: true;
  /** The kept units and credentials that --replace applies to. If empty, it applies to all. */
  readonly units: readonly string[];
  readonly dryRun?: boolean;
  /** The global option --timeout, in seconds. */
  readonly timeout?: number;
}

interface Run extends CommandContext {
  readonly client: ApiClient;
  readonly options: AcceptRestoreOptions;
}

/** The most confirmation prompts, if the server keeps rejecting the preview as stale. */
const maxQuestions = 5;

/** Ends the hold after a restore, and lists, saves or replaces the kept units. */
export async function acceptRestore(
  context: CommandContext,
  first: RestoreStatusBody,
  options: AcceptRestoreOptions,
): Promise<void> {
  const { save, replace, dryRun = false } = options;
  const run = { ...context, client: context.connect(), options };
  assertFreshResponse(context);
  run.printMessage(...oldKeysNotes(first));
  // Save first. This throws if any file cannot be saved, so that nothing is replaced then.
  const saved = save === undefined ? {} : { saved: await saveFiles(run, first, save) };
  let body = first;
  if (dryRun && (isRestoreOnHold(body) || replace !== undefined))
    showEffects(run, body, chosenCopies(run, body));
  else if (save === undefined || replace !== undefined) body = await carryOut(run, body);
  await run.printResult({ ...body, ...saved });
}

async function carryOut(run: Run, first: RestoreStatusBody): Promise<RestoreStatusBody> {
  const { terminal, client, options, printMessage: say } = run;
  let body = first;
  const accepted = body.restore?.hold === 'held' ? await askAndAccept(run, body) : null;
  const released = accepted?.released ?? (await askAndRelease(run, body));
  // The backup's files may need the backup's credentials, which can change only after the hold.
  const needsCredentials = replacedCredentials(options, body).length > 0;
  const early = needsCredentials ? null : await releaseNextCopies(client, released);
  if (isRestoreOnHold(body)) {
    const { revision } = accepted ?? body;
    body = await waitForEndOfRestoreHold(client, { revision, terminal, timeout: options.timeout });
    say('Scheduling is resumed.');
  }
  body = await revertCredentials(run, body);
  if (released.length > 0) {
    const firstRound = early ?? (await releaseNextCopies(client, released));
    const { credentials = [] } = body;
    body = { ...(await finishRelease(run, body, released, firstRound)), credentials };
  }
  // Right after the hold ends, stale reports can still show copies as kept, so filter them out.
  const kept = isRestoreOnHold(first) ? body.copies.filter(staysKeptAfterHold) : body.copies;
  if (kept.length > 0) say(...keptCopiesTable(body, kept), ...keptAdvice);
  else if (isRestoreOnHold(first) || released.length > 0 || first.credentials?.length)
    say('No unit is unmanaged.');
  else say('There is nothing to accept, and no unit is unmanaged.');
  say(...keptCredentialLines(body));
  return body;
}

async function revertCredentials(run: Run, body: RestoreStatusBody): Promise<RestoreStatusBody> {
  const names = replacedCredentials(run.options, body);
  if (names.length === 0) return body;
  const list = names.join(', ');
  await confirm(run.terminal, run.options, `Restart units with the backup's value of ${list}?`);
  await run.client.releaseKept([], names);
  run.printMessage(`The units that use ${list} are being restarted with the backup's value.`);
  return {
    ...body,
    credentials: (body.credentials ?? []).filter(({ name }) => !names.includes(name)),
  };
}

const keptAdvice = [
  'An unmanaged unit has no failover, and ends with a reboot.',
  '"musterctl apply" of their current project gives them back to the cluster, with their processes.',
  '"musterctl accept --save DIR" writes out their files, which you can then start.',
  '"musterctl accept --replace" lets the backup win.',
];

async function askAndAccept(
  run: Run,
  first: RestoreStatusBody,
): Promise<{ readonly revision: number; readonly released: readonly RestorePreviewRow[] }> {
  const { terminal, client, options } = run;
  for (let body = first, asked = 1; ; body = await client.restore(), asked += 1) {
    const { restore, missing, copies, refusal } = body;
    if (refusal !== null) throw new CommandFailedError(refusal);
    const released = chosenCopies(run, body);
    showEffects(run, body, released);
    const machines = missing.length === 1 ? 'Is this machine' : 'Are these machines';
    await confirm(
      terminal,
      options,
      missing.length === 0 ? 'Resume scheduling?' : `${machines} off?`,
    );
    const starting = [...new Set(copies.filter(startsAfterAcceptance).map(({ unit }) => unit))];
    try {
      const seen = { restore: restore?.id ?? '', missing, starting };
      return { revision: (await client.acceptRestore(seen)).revision, released };
    } catch (error) {
      const isStale = error instanceof ApiError && error.code === 'stale-plan';
      if (!isStale || asked === maxQuestions) throw error;
      terminal.printError(`warning: ${error.message}`);
    }
  }
}

async function askAndRelease(
  run: Run,
  body: RestoreStatusBody,
): Promise<readonly RestorePreviewRow[]> {
  const chosen = chosenCopies(run, body);
  if (chosen.length === 0) return [];
  run.printMessage(...restorePreviewTable(body, chosen.map(asReleased)));
  await confirm(run.terminal, run.options, 'Let the backup win?');
  return chosen;
}

function showEffects(
  { printMessage: say }: Run,
  body: RestoreStatusBody,
  released: readonly RestorePreviewRow[],
): void {
  const chosen = new Set(released);
  const all = isRestoreOnHold(body) ? body.copies : released;
  const marked = all.map((copy) => (chosen.has(copy) ? asReleased(copy) : copy));
  const table = restorePreviewTable(body, marked);
  const { missing } = body;
  say(
    ...table,
    ...resumingWorkNotes(body),
    ...describeStickyDataLocations(body),
    ...forgottenJobLines(body),
  );
  say(...keptCredentialLines(body), ...revocationLines(body));
  const isUnderWay =
    body.rollouts.length > 0 || body.rolling !== undefined || body.undone !== undefined;
  if (missing.length > 0) say(`The units of ${machineList(body, missing)} will start elsewhere.`);
  else if (table.length === 0 && !isUnderWay) say('No unit will be started or stopped.');
}

const asReleased = (copy: RestorePreviewRow): RestorePreviewRow => ({ ...copy, isReleased: true });

/** Returns the kept copies that --replace names. @throws {CommandFailedError} for a name without one */
function chosenCopies({ options }: Run, body: RestoreStatusBody): readonly RestorePreviewRow[] {
  if (options.replace === undefined) return [];
  const kept = isRestoreOnHold(body) ? body.copies.filter(staysKeptAfterHold) : body.copies;
  if (options.units.length === 0) return kept;
  const candidates = kept.map(({ unit: name }) => ({ name }));
  const credentials = replacedCredentials(options, body);
  const named = options.units.filter((name) => !credentials.includes(name));
  if (named.length === 0) return [];
  const { units, missing } = selectUnits(named, candidates);
  if (missing.length > 0)
    throw new CommandFailedError(
      `${missing.join(', ')}: no unmanaged unit has this name, so nothing was changed`,
    );
  const names = new Set(units.map(({ name }) => name));
  return kept.filter(({ unit }) => names.has(unit));
}

/** Returns the kept credentials that --replace names, and of which the backup has a value. */
function replacedCredentials(
  { replace, units }: AcceptRestoreOptions,
  { credentials = [] }: RestoreStatusBody,
): string[] {
  return credentials
    .filter(
      ({ name, isInBackup }) =>
        replace && isInBackup && (units.length === 0 || units.includes(name)),
    )
    .map(({ name }) => name);
}

async function saveFiles(
  { client, terminal, printMessage: say }: Run,
  body: RestoreStatusBody,
  directory: string,
): Promise<readonly SavedUnitFile[]> {
  const { saved, problems } = await saveKeptFiles(client, body, directory);
  if (saved.length + problems.length === 0) say('No unit is unmanaged.');
  if (saved.length > 0) {
    const when = isRestoreOnHold(body) ? 'After "musterctl accept", these' : 'These';
    say(`${when} commands give the saved units back to the cluster, with their processes:`);
    for (const { verb, path } of saved) say(`  musterctl ${verb} ${shellQuote(path)}`);
  }
  for (const problem of problems) terminal.printError(problem);
  if (problems.length > 0) throw new CommandFailedError('not all files were saved');
  return saved;
}
