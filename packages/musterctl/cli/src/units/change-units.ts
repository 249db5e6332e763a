import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type {
  UnitWriteRequest,
  UnitWriteResultBody,
  AwaitedUnitState,
} from '@muster/protocol/bodies';
import {
  alreadyReportedError,
  exitStatus,
  ExitStatusError,
  NothingToDoError,
  CommandFailedError,
} from '@muster/cli-base/args/errors';
import type { ProgramName } from '@muster/cli-base/args/program-name';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { createUnitReporter, waitTimeoutMs } from '@muster/cli-base/progress/change-options';
import type { UnitWaitOptions } from '@muster/cli-base/progress/change-options';
import type { UnitReporter } from '@muster/cli-base/progress/unit-reporter';
import {
  printFailedChangeNotice,
  printManualChangeNotice,
  printUnitWarnings,
  rollingWaitField,
} from './notices.ts';
import { restoreHoldNotice } from '@muster/cli-base/progress/wait-for-hold';
import { unitsOfThisProcess } from './own-units.ts';
import { fetchUnitsIncludingKept, selectUnits } from './select-units.ts';
import type { SelectableUnit } from './select-units.ts';
import { allInstancesHint } from './template-hint.ts';
import { waitForUnits } from './wait-for-units.ts';

/** The request for one unit, without its name. */
type UnitChange = Omit<UnitWriteRequest, 'name'>;

/** The request that a verb makes for a unit, or the reason why it makes none. */
export type UnitRequestOrSkip =
  | {
      readonly type: 'request';
      readonly change: UnitChange;
      /** True if no machine has the unit, so that there is nothing to wait for. */
      readonly isUnplaced?: boolean;
      /** True if the unit already has the requested state. fleetctl treats it as unchanged. */
      readonly hasRequestedState?: boolean;
    }
  | { readonly type: 'inactive' }
  | { readonly type: 'refuse'; readonly message: string };

interface UnitChangePlan {
  readonly verb: 'stop' | 'unload' | 'restart';
  readonly args: readonly string[];
  readonly options: UnitWaitOptions;
  /** @param isMatched - true if only a pattern selected the unit; a refusal is then not reported */
  readonly choose: (unit: SelectableUnit, isMatched: boolean) => UnitRequestOrSkip;
  readonly until: AwaitedUnitState;
  /** Machine ids; null for all machines that have the units. */
  readonly machines?: readonly string[] | null;
}

/** Runs stop, unload or restart on existing units. A rejected unit does not block the others. */
export async function stopUnloadOrRestart(
  context: CommandContext,
  plan: UnitChangePlan,
): Promise<void> {
  const { terminal, programName } = context;
  const { verb, options, until, machines = null } = plan;
  const client = context.connect();
  const reporter = await createUnitReporter(context, options);
  const chosen = await choose(context, reporter, plan);
  const written = await writeAccepted(client, reporter, chosen.requests);
  const { revision, isHeld: isSchedulingPaused } = written;
  const results = written.units.map((each) => {
    const hasRequestedState = each.result === 'updated' && chosen.inRequestedState.has(each.name);
    return hasRequestedState ? { ...each, result: 'unchanged' as const } : each;
  });
  if (verb === 'restart') printUnitWarnings(context, results);
  else printManualChangeNotice(context, results);
  printFailedChangeNotice(context, results);
  const mayWait = ({ name }: UnitWriteResultBody): boolean =>
    options.block && !isSchedulingPaused && !chosen.unplaced.has(name);
  const { waited, triggered } = splitWaitedAndTriggered(results, programName, mayWait);
  for (const unit of triggered) reporter.triggered(unit, verb);
  if (isSchedulingPaused) terminal.printError(restoreHoldNotice);
  await waitForUnits(context, reporter, {
    units: waited,
    until,
    machines,
    ...rollingWaitField(results),
    afterRevision: revision,
    limitMs: waitTimeoutMs(options),
  });
  throwOnConflicts(results);
  const problems = chosen.problems + written.problems;
  if (problems > 0) {
    throw alreadyReportedError(programName, `${problems} of the arguments could not be done`);
  }
  if (!isSchedulingPaused) reporter.finished(waited, verb);
}

/** @throws {CommandFailedError} if the server gave up on a unit because others kept changing it */
export function throwOnConflicts(
  results: readonly { readonly name: string; readonly result: string }[],
): void {
  const busy = results.filter(({ result }) => result === 'conflict').map(({ name }) => name);
  if (busy.length > 0) {
    throw new CommandFailedError(`others are changing ${busy.join(', ')}; try again`);
  }
}

/**
 * Separates the units to wait for from those that are only reported as triggered. A unit that this
 * process runs in is never waited for.
 * @param mayWait - whether the program may wait for a changed unit
 */
export function splitWaitedAndTriggered<
  T extends { readonly name: string; readonly isGlobal: boolean; readonly result: string },
>(
  results: readonly T[],
  programName: ProgramName,
  mayWait: (unit: T) => boolean,
): { waited: string[]; triggered: T[] } {
  // fleetctl ignores units that already have the requested state, and does not wait for global ones.
  const isFleetctl = programName === 'fleetctl';
  const changed = results.filter(
    ({ result }) => result !== 'conflict' && !(isFleetctl && result === 'unchanged'),
  );
  const own = unitsOfThisProcess();
  const isWaited = (unit: T): boolean =>
    mayWait(unit) && !(isFleetctl && unit.isGlobal) && !own.has(unit.name);
  return {
    waited: changed.filter(isWaited).map(({ name }) => name),
    triggered: changed.filter((unit) => !isWaited(unit)),
  };
}

/** Finds the units that the arguments name. Reports missing ones; `problems` is their number. */
export async function resolveUnitArguments(
  context: CommandContext,
  reporter: UnitReporter,
  args: readonly string[],
  verb: string,
): Promise<ReturnType<typeof selectUnits<SelectableUnit>> & { readonly problems: number }> {
  const selection = selectUnits(args, await fetchUnitsIncludingKept(context.connect(), args));
  const { units, missing } = selection;
  if (missing.length > 0 && context.programName === 'musterctl') {
    const { groupNameHints } = await import('./name-hints.ts');
    const hints = await groupNameHints(context.connect(), missing, verb).catch(() => null);
    for (const name of missing) reporter.missing(name, hints?.get(name));
    // The hints say everything, so no summary follows them.
    if (units.length === 0 && hints?.size === missing.length)
      throw new ExitStatusError(exitStatus.failed);
    return { ...selection, problems: missing.length };
  }
  for (const name of missing) reporter.missing(name);
  // For fleetctl, stopping or destroying a unit that does not exist counts as a success.
  if (units.length === 0 && context.programName === 'fleetctl')
    throw new NothingToDoError('Units not found in registry');
  return { ...selection, problems: 0 };
}

async function choose(context: CommandContext, reporter: UnitReporter, plan: UnitChangePlan) {
  const { programName } = context;
  const selection = await resolveUnitArguments(context, reporter, plan.args, plan.verb);
  let { problems } = selection;
  const requests: UnitWriteRequest[] = [];
  const unplaced = new Set<string>();
  const inRequestedState = new Set<string>();
  for (const unit of selection.units) {
    const isMatched = selection.matched.has(unit.name);
    const { isTemplate } = parseUnitName(unit.name);
    // A template never runs, even if it is loaded.
    const neverRuns = plan.verb !== 'unload' && isTemplate;
    const choice: UnitRequestOrSkip = neverRuns
      ? { type: 'inactive' }
      : plan.choose(unit, isMatched);
    if (choice.type === 'request') {
      requests.push({ name: unit.name, ...choice.change });
      if (choice.isUnplaced === true) unplaced.add(unit.name);
      if (choice.hasRequestedState === true) inRequestedState.add(unit.name);
    } else if (!isMatched) {
      const isHinted = choice.type === 'inactive' && programName === 'musterctl' && isTemplate;
      if (isHinted) reporter.refused(unit.name, allInstancesHint(plan.verb, unit.name));
      else if (choice.type === 'inactive') reporter.inactive(unit.name, plan.verb);
      else reporter.refused(unit.name, choice.message);
      problems += 1;
    }
  }
  return { requests, unplaced, inRequestedState, problems };
}

/** Reports the units that the API refuses, and repeats the request without them. */
async function writeAccepted(
  client: ApiClient,
  reporter: UnitReporter,
  requests: readonly UnitWriteRequest[],
): Promise<Awaited<ReturnType<ApiClient['writeUnits']>> & { readonly problems: number }> {
  let remaining = requests;
  while (remaining.length > 0) {
    try {
      const written = await client.writeUnits(remaining);
      return { ...written, problems: requests.length - remaining.length };
    } catch (error) {
      if (!(error instanceof ApiError) || error.units.length === 0) throw error;
      const refused = new Map(error.units.map(({ name, message }) => [name, message]));
      const accepted = remaining.filter(({ name }) => !refused.has(name));
      if (accepted.length === remaining.length) throw error;
      for (const [name, message] of refused) reporter.refused(name, message);
      remaining = accepted;
    }
  }
  return { units: [], revision: 0, problems: requests.length };
}
