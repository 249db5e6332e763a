import type { ApiClient } from '@muster/client/client';
import { isUndoDue } from '@muster/core/projects/atomic-undo';
import { escapeControls } from '@muster/core/text/printable';
import type { RolloutBody } from '@muster/protocol/bodies';
import { shortNameList } from '@muster/cli-base/output/fold-names';
import { labelAndEscape } from '@muster/cli-base/output/machine-label';
import { fetchInvocationLog, indentLogLines } from '@muster/cli-base/progress/invocation-log';

type Row = RolloutBody['units'][number];

/** The most journals to fetch. Further failures probably have the same cause. */
const maxRuns = 3;

/** Fetches and keeps the last journal lines of the runs that have failed in a rollout. */
export class FailureLogCache {
  readonly #client: Pick<ApiClient, 'journal'>;
  /** The cached journal lines, by invocation id. */
  readonly #lines = new Map<string, readonly string[]>();

  constructor(client: Pick<ApiClient, 'journal'>) {
    this.#client = client;
  }

  /** Fetches uncached journals. An empty result is cached too, as its machine may be slow. */
  async fetch({ units }: RolloutBody): Promise<void> {
    const runs = units.flatMap(({ unit, failure }) => {
      const { machine = '', invocationId = null, code } = failure ?? {};
      return invocationId === null || code === 'vanished' ? [] : [{ unit, machine, invocationId }];
    });
    const missing = runs.slice(0, maxRuns).filter((run) => !this.#lines.has(run.invocationId));
    await Promise.all(
      missing.map(async (run) => {
        this.#lines.set(run.invocationId, await fetchInvocationLog(this.#client, run));
      }),
    );
  }

  linesOf(failure: Row['failure']): readonly string[] {
    return this.#lines.get(failure?.invocationId ?? '') ?? [];
  }

  /** Returns the rollout for `-o json`, with the journal `lines` added to each failure. */
  async added(rollout: RolloutBody): Promise<RolloutBody> {
    await this.fetch(rollout);
    const units = rollout.units.map(({ failure, ...unit }) =>
      failure === undefined
        ? unit
        : { ...unit, failure: { ...failure, lines: this.linesOf(failure) } },
    );
    return { ...rollout, units };
  }

  /** Formats the failures that have journal lines or a rollback result to show. */
  async report(rollout: RolloutBody, machineOf: (id: string) => string): Promise<string[]> {
    await this.fetch(rollout);
    const ofUnits = rollout.units.flatMap((row) => {
      const { unit, reason, failure } = row;
      const rollback = rollbackLine(row);
      const more = indentLogLines(this.linesOf(failure));
      if (rollback) more.push(labelAndEscape(rollback, machineOf));
      if (failure === undefined || more.length === 0) return [];
      const where = escapeControls(machineOf(failure.machine));
      return [
        `Unit ${unit} failed on ${where}: ${labelAndEscape(reason ?? '-', machineOf)}`,
        ...more,
      ];
    });
    return [...(await this.#reportUndone(rollout, machineOf)), ...ofUnits];
  }

  async #reportUndone(
    { undoes }: RolloutBody,
    machineOf: (id: string) => string,
  ): Promise<string[]> {
    if (undoes?.run === undefined) return [];
    const { unit, machine } = undoes.run;
    const lines = indentLogLines(await fetchInvocationLog(this.#client, undoes.run));
    const heading = `Unit ${unit} failed on ${machineOf(machine)} in revision ${undoes.number}:`;
    return lines.length === 0 ? [] : [escapeControls(heading), ...lines];
  }
}

/** Describes how a unit's rollback ended. Null if there is none, or it is still running. */
export function rollbackLine({ unit, failure }: Row): string | null {
  const { state, reason } = failure?.rollback ?? {};
  if (state === 'done') return `Unit ${unit} is back on its last working version`;
  return state === 'failed'
    ? `Unit ${unit} fails with its last working version as well: ${reason}`
    : null;
}

/** Explains, for an apply without changes, that the failures of jobs with `Once=yes` are not new. */
export function earlierFailureNotes({ state, units }: RolloutBody, programName: string): string[] {
  if (state !== 'stuck') return [];
  return units
    .filter(({ failure }) => failure?.isOnce === true)
    .map(
      ({ unit }) =>
        `note: ${unit} is unchanged, so the failure below is that of its earlier run. To run it again: ${programName} restart ${unit}`,
    );
}

/**
 * Says where a rollout is stuck, what runs meanwhile, and how to continue.
 * @param needsPrune - whether new units would block those that an undo brings back
 */
export function stuckRolloutMessage(
  rollout: RolloutBody,
  programName: string,
  needsPrune: boolean,
): string {
  const { project, number, units, completed, stuckAt } = rollout;
  const { unit, failure } = units.find((each) => each.unit === stuckAt?.unit) ?? {};
  const why =
    failure?.code === 'unhealthy' ? `${unit} failed its health check (Check=)` : rollout.why;
  const say = (rows: readonly Row[], one: string, several: string): string[] => {
    if (rows.length === 0) return [];
    return [`${shortNameList(rows.map((row) => row.unit))} ${rows.length === 1 ? one : several}`];
  };
  const failedTwice = units.filter((row) => row.failure?.rollback?.state === 'failed');
  const rolledBack = units.filter((row) => row.hasLastGoodFile === true);
  const others = units.filter((row) => row.hasLastGoodFile !== true);
  const waiting = others.filter(({ state }) => state === 'waiting');
  const updated = others.filter(({ state, to }) => state === 'done' && to === 'launched');
  const isFirst = completed.length === 0;
  const down = units.filter((row) => !isFirst && row.failure?.isDown === true);
  const parts = [
    `${project} is stuck at revision ${number}${why === null ? '' : `: ${why}`}`,
    ...say(
      failedTwice,
      'fails with its last working version as well',
      'fail with their last working version as well',
    ),
    ...say(down, 'is down, and was not rolled back', 'are down, and were not rolled back'),
    ...say(rolledBack, 'runs its last working version', 'run their last working version'),
    ...(isFirst
      ? say(waiting, 'is waiting', 'are waiting')
      : say(waiting, 'stays as it was', 'stay as they were')),
    ...say(isFirst ? [] : updated, 'has the new revision', 'have the new revision'),
  ];
  const state = [parts.join('; '), ...whyItStays(rollout)].join('. ');
  if (stuckAt?.isDuringReboot === true)
    return `${state}. A machine is being rebooted. If the unit can run there, the rollout goes on by itself afterwards: see \`${programName} rollout ${project}\``;
  const undo = `${programName} rollout undo${needsPrune ? ' --prune' : ''} ${project}`;
  if (failure?.isOnce === true) {
    const back = isFirst ? '' : `. To go back: ${undo}`;
    return `${state}. Apply a corrected version of the job, or restart it if the cause was a variable or the data${back}`;
  }
  const remedy = isFirst ? 'Correct it, and apply again' : `Correct it, or: ${undo}`;
  // Suggest `rollout retry`, except for a failed instance on the new file: a restart clears that.
  const needsRetry =
    failure?.code !== undefined && (failure.rollback !== undefined || failure.code !== 'failed');
  const retry = needsRetry
    ? `. If the file is not to blame: ${programName} rollout retry ${project}`
    : '';
  return `${state}. ${remedy}${retry}`;
}

function whyItStays(rollout: RolloutBody): string[] {
  if (isUndoDue(rollout)) return ['The leader has yet to roll it back'];
  const { notUndone, completed } = rollout;
  if (notUndone === undefined || completed.length === 0) return [];
  return [`The revision is not rolled back: ${notUndone}`];
}
