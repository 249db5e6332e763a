import type { ApiClient } from '@muster/client/client';
import { messageOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { parseUnitName, templateOrName } from '@muster/core/unit-file/unit-name';
import type { RolloutBody } from '@muster/protocol/bodies';
import { shortNameList } from '@muster/cli-base/output/fold-names';
import { labelAndEscape, withMachineLabels } from '@muster/cli-base/output/machine-label';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { indentLogLines } from '@muster/cli-base/progress/invocation-log';
import { waitMessageIntervalMs } from '@muster/cli-base/progress/poll-operation';
import { rollbackLine } from './failure-logs.ts';
import type { FailureLogCache } from './failure-logs.ts';
import type { UnitChangeWithPath, PlanWithLocations } from './located-plan.ts';
import { sectionKindOf } from './plan-lines.ts';
import { machineNameOrCount } from './rollout-lines.ts';

type UnitProgress = RolloutBody['units'][number];

const eventsTimeoutMs = 5_000;

/** Prints a line for each unit that is done or has failed, and says what a rollout waits for. */
export class RolloutProgressPrinter {
  readonly #terminal: Terminal;
  readonly #machineOf: (id: string) => string;
  readonly #changes: ReadonlyMap<string, UnitChangeWithPath>;
  /** The state that was last printed for each unit. */
  readonly #printed = new Map<string, UnitProgress['state']>();
  readonly #reminder = setInterval(() => this.#remind(), waitMessageIntervalMs).unref();
  readonly #runs: FailureLogCache;
  /** The units with a failure that was seen in one poll, but that the leader has not stored yet. */
  readonly #suspects = new Set<string>();
  /** The last rollback message that was printed for each unit. */
  readonly #rollbacks = new Map<string, string>();
  /** The templates and units of the rollout, if one of them has had `RouteErrorLimit=` checked. */
  readonly #checked = new Set<string>();
  /** All units that the rollout has listed. It drops a destroyed one, which must still count. */
  readonly #counted = new Set<string>();
  #status: string | null = null;
  #hasShownServing = false;
  #isLeadersUndo = false;

  constructor(
    terminal: Terminal,
    plan: Pick<PlanWithLocations, 'changes'>,
    machineOf: (id: string) => string,
    runs: FailureLogCache,
  ) {
    this.#runs = runs;
    this.#terminal = terminal;
    this.#machineOf = machineOf;
    this.#changes = new Map(plan.changes.map((change) => [change.unit, change]));
  }

  get hasShownFailure(): boolean {
    return this.#printed.values().some((state) => state === 'failed');
  }

  /** Prefetches the journal lines that `show` prints for the failures in this response. */
  prepare(rollout: RolloutBody): Promise<void> {
    return this.#runs.fetch(rollout);
  }

  show(
    rollout: Pick<RolloutBody, 'project' | 'units' | 'why' | 'state' | 'checksErrors' | 'undoes'>,
  ): void {
    const { project, units, why, state, checksErrors } = rollout;
    this.#isLeadersUndo = rollout.undoes !== undefined;
    if (checksErrors) for (const { unit } of units) this.#checked.add(templateOrName(unit));
    const shown = units.filter(
      (each) => each.state !== 'done' || each.to === null || !parseUnitName(each.unit).isTemplate,
    );
    for (const unit of shown) {
      if (this.#isFirstSight(unit)) continue;
      // Do not print `blocked` or `skipped` during the rollout, as the unit may still get a
      // machine.
      if (unit.state === 'done' || unit.state === 'failed' || state !== 'rolling')
        this.#print(unit);
      this.#printRollback(unit);
    }
    const counted = units.filter(({ unit }) => !parseUnitName(unit).isTemplate);
    for (const { unit } of counted) this.#counted.add(unit);
    const total = this.#counted.size;
    const done = total - counted.filter((unit) => unit.state !== 'done').length;
    const waits = why === null ? '' : `; ${why}`;
    this.setStatus(`${project}: ${done} of ${total} units are done${waits}`);
  }

  /** Says once that the new version serves, and what the rollout still waits for. */
  showServing(
    {
      serving,
      units,
      checksErrors,
      undoes,
    }: Pick<RolloutBody, 'serving' | 'units' | 'checksErrors' | 'undoes'>,
    elapsedMs: number,
  ): void {
    if (serving === undefined || this.#hasShownServing || undoes !== undefined) return;
    this.#hasShownServing = true;
    const others = units
      .filter(({ state }) => state !== 'done' && state !== 'skipped')
      .map(({ unit }) => unit)
      .filter((unit) => !(serving.hasSurgeCopies && serving.units.includes(unit)));
    const waits = [
      `it to stay up for ${formatTimeSpan(serving.watchMs)}`,
      ...(checksErrors ? ['the result of RouteErrorLimit='] : []),
      ...(serving.hasSurgeCopies
        ? ['the instances to take over from their temporary instances']
        : []),
      ...(others.length > 0 ? [shortNameList(others)] : []),
    ];
    const seconds = (elapsedMs / 1000).toFixed(1);
    this.#terminal.print(`The new version serves all requests after ${seconds}s.`);
    this.#terminal.print(`  Still waiting for ${waits.join(', and for ')}.`);
  }

  /** Prints the counts of the error checks that have ended since an etcd revision. */
  async showErrorChecks(client: Pick<ApiClient, 'events'>, revision: number): Promise<void> {
    if (this.#checked.size === 0) return;
    const query = { after: String(revision), follow: false, types: ['change-checked'] } as const;
    const warn = (text: string): void =>
      this.#terminal.printError(escapeControls(`warning: ${text}`));
    try {
      for await (const line of client.events(query, AbortSignal.timeout(eventsTimeoutMs))) {
        if (line.type !== 'event' || line.event.type !== 'change-checked') continue;
        const { text, details } = line.event;
        if (!this.#checked.has(details.name)) continue;
        if (details.result === 'passed') this.#terminal.print(escapeControls(text));
        else warn(text);
      }
    } catch (error) {
      warn(`cannot read the result of RouteErrorLimit=: ${messageOf(error)}`);
    }
  }

  /** Prints the destroyed units at the end, because a completed rollout may not list them. */
  showDestroyed(): void {
    for (const { unit, action } of this.#changes.values()) {
      if (action !== 'destroy') continue;
      this.#print({ unit, to: null, state: 'done', machines: [], reason: null });
    }
  }

  setStatus(text: string): void {
    this.#status = labelAndEscape(text, this.#machineOf);
    this.#terminal.progress(this.#status);
  }

  close(): void {
    clearInterval(this.#reminder);
    this.#terminal.progress(null);
  }

  #remind(): void {
    if (!this.#terminal.isLive && this.#status !== null) this.#terminal.printError(this.#status);
  }

  /** Delays a new failure by one poll, because the leader soon stores it with a better reason. */
  #isFirstSight({ unit, failure }: UnitProgress): boolean {
    if (failure === undefined || failure.isStored === true || this.#suspects.has(unit))
      return false;
    this.#suspects.add(unit);
    return true;
  }

  #printRollback(unit: UnitProgress): void {
    const line = rollbackLine(unit);
    if (line === null || this.#rollbacks.get(unit.unit) === line) return;
    this.#rollbacks.set(unit.unit, line);
    this.#terminal.printError(labelAndEscape(line, this.#machineOf));
  }

  #print({ unit, to, state, machines, reason, failure }: UnitProgress): void {
    if (state === 'changing' || state === 'waiting' || this.#printed.get(unit) === state) return;
    this.#printed.set(unit, state);
    this.#reminder.refresh();
    const place = machineNameOrCount(machines, this.#machineOf);
    const where = place === null ? '' : ` on ${place}`;
    const why = reason === null ? '' : `: ${withMachineLabels(reason, this.#machineOf)}`;
    if (state === 'done') {
      const verb = this.#doneWord(unit) ?? to;
      this.#terminal.print(
        to === null ? `Destroyed ${unit}` : `Unit ${unit} ${verb}${where}${why}`,
      );
      return;
    }
    this.#terminal.printError(escapeControls(`Unit ${unit} ${state}${where}${why}`));
    for (const line of indentLogLines(this.#runs.linesOf(failure))) this.#terminal.printError(line);
  }

  /** Returns the verb for a finished unit, or null to print its desired state instead. */
  #doneWord(unit: string): string | null {
    if (this.#isLeadersUndo) return 'is back';
    const change = this.#changes.get(unit);
    // A unit missing from the plan was written by an unfinished earlier revision, and is not rerun.
    if (change === undefined && this.#changes.size > 0) return 'is unchanged';
    if (change?.skipsRun === true) return 'was not run again';
    if (change?.action !== 'update' || change.from !== change.to) return null;
    return sectionKindOf(change) === 'restarted' ? 'restarted' : 'updated';
  }
}
