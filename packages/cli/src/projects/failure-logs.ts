import type { ApiClient } from '@muster/client';
import type { RolloutBody } from '@muster/protocol';
import { shortNameList } from '../output/fold-names.ts';
import { withMachineLabels } from '../output/machine-label.ts';
import { escapeControls } from '../output/plain-text.ts';
import { fetchInvocationLog, indentLogLines } from '../progress/invocation-log.ts';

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
    const shown = (text: string): string => escapeControls(withMachineLabels(text, machineOf));
    return rollout.units.flatMap((row) => {
      const { unit, reason, failure } = row;
      const rollback = rollbackLine(row);
      const more = [
        ...indentLogLines(this.linesOf(failure)),
        ...(rollback ? [shown(rollback)] : []),
      ];
      if (failure === undefined || more.length === 0) return [];
      const where = escapeControls(machineOf(failure.machine));
      return [`Unit ${unit} failed on ${where}: ${shown(reason ?? '-')}`, ...more];
    });
  }
}

/** Describes how a unit's rollback ended. Null if there is none, or it is still running. */
export function rollbackLine({ unit, failure }: Row): string | null {
  const { state, reason } = failure?.rollback ?? {};
  if (state === 'done') return `Unit ${unit} is back on its last good file`;
  return state === 'failed'
    ? `Unit ${unit} fails with its last good file as well: ${reason}`
    : null;
}

/**
 * Says where a rollout is stuck, what runs meanwhile, and how to continue.
 * @param needsPrune - whether new units would block those that an undo brings back
 */
export function stuckMessage(
  rollout: RolloutBody,
  programName: string,
  needsPrune: boolean,
): string {
  const { project, number, units, completed, stuckAt } = rollout;
  const { unit, failure } = units.find((each) => each.unit === stuckAt?.unit) ?? {};
  const why = failure?.code === 'unhealthy' ? `${unit} failed its check` : rollout.why;
  const say = (test: (row: Row) => boolean, one: string, several: string): string[] => {
    const names = units.filter(test).map((row) => row.unit);
    return names.length === 0
      ? []
      : [`${shortNameList(names)} ${names.length === 1 ? one : several}`];
  };
  const parts = [
    `${project} is stuck at revision ${number}${why === null ? '' : `: ${why}`}`,
    ...say(
      (row) => row.failure?.rollback?.state === 'failed',
      'fails with its last good file as well',
      'fail with their last good file as well',
    ),
    ...say(
      (row) => row.hasLastGoodFile === true,
      'runs its last good file',
      'run their last good file',
    ),
    ...say(
      (row) => row.state === 'waiting' && row.hasLastGoodFile !== true,
      'stays as it was',
      'stay as they were',
    ),
    ...say(
      (row) =>
        completed.length > 0 &&
        row.state === 'done' &&
        row.to === 'launched' &&
        row.hasLastGoodFile !== true,
      'has the new revision',
      'have the new revision',
    ),
  ];
  const remedy =
    completed.length === 0
      ? 'Correct it, and apply again'
      : `Correct it, or: ${programName} rollout undo${needsPrune ? ' --prune' : ''} ${project}`;
  // Suggest `rollout retry`, except for a failed instance on the new file: a restart clears that.
  const needsRetry =
    failure?.code !== undefined && (failure.rollback !== undefined || failure.code !== 'failed');
  const retry = needsRetry
    ? `. If the file is not to blame: ${programName} rollout retry ${project}`
    : '';
  return `${parts.join('; ')}. ${remedy}${retry}`;
}
