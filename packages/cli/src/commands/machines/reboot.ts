import type { Command } from 'commander';
import { ApiError } from '@muster/client';
import type { ApiClient } from '@muster/client';
import type { DrainProgressBody, RebootBegunBody, OsUpdatesBody } from '@muster/protocol';
import { CommandFailedError } from '../../args/errors.ts';
import { throwUpgradeHint } from '../../connection/api-errors.ts';
import type { CommandContext } from '../../connection/context.ts';
import { findMachines, machineArgHelp } from '../../connection/find-machine.ts';
import { drainBlockerLines, drainPlanLines } from '../../output/drain-lines.ts';
import { textFormatOption, printData } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';
import type { Terminal } from '../../output/terminal.ts';
import { waitMessageIntervalMs, pollOperationOrThrow } from '../../progress/poll-operation.ts';
import type { WaitContext, WaitOptions } from '../../progress/poll-operation.ts';
import { hostnameLookup, osUpdateReasonText } from '../../updates/update-lines.ts';
import type { MachineOsUpdateRow } from '../../updates/update-lines.ts';

interface Options extends OutputOptions, WaitOptions {
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

interface Request extends Options {
  readonly machines: readonly string[];
  readonly nameOf: (id: string) => string;
}

export function addRebootCommand(program: Command, { connect, terminal }: CommandContext): void {
  program
    .command('reboot')
    .description('drain, reboot and check machines, one after the other')
    .argument('<machine...>', machineArgHelp)
    .option('--dry-run', 'only show what would become of their units')
    .option('--force', 'also stop running jobs, and ignore MaxUnavailable=')
    .option('--no-block', 'do not wait for the result')
    .addOption(textFormatOption())
    .action(async (names: string[], options: Options) => {
      const client = connect();
      const nameOf = hostnameLookup(await client.updates().catch(throwUpgradeHint));
      const machines = [...new Set(await findMachines(client, names))];
      const request = { ...options, machines, nameOf };
      await (options.dryRun === true ? showPlans : reboot)(client, terminal, request);
    });
}

async function reboot(client: ApiClient, terminal: Terminal, request: Request): Promise<void> {
  const { machines, nameOf, output, force = false, block, timeout } = request;
  const begun: RebootBegunBody[] = [];
  for (const machine of machines) {
    begun.push(await client.reboot(machine, force ? { force } : {}));
    if (output === 'text') terminal.print(`${nameOf(machine)} is to be rebooted.`);
  }
  const result = block
    ? await waitForReboots(client, { begun, timeout, terminal, isQuiet: output !== 'text' })
    : begun;
  if (output !== 'text') await printData(terminal, output, result);
}

async function showPlans(client: ApiClient, terminal: Terminal, request: Request): Promise<void> {
  const { machines, nameOf, output, force: isForced = false } = request;
  const plans: DrainProgressBody[] = [];
  for (const machine of machines) {
    const plan = client.rebootPlan(machine, { isForced, all: machines }).catch((error: unknown) => {
      if (!(error instanceof ApiError) || error.status !== 405) throw error;
      terminal.printError(
        `warning: musterd is too old to say whether ${nameOf(machine)} can begin`,
      );
      return client.drainStatus(machine, { isForced });
    });
    plans.push(await plan);
  }
  if (output !== 'text') return printData(terminal, output, plans);
  const texts = plans.map((plan) => {
    const units = plan.units.map((unit) => {
      if (unit.type !== 'stays') return unit;
      const { rebootRefusal, takenOverBy: to } = unit;
      if (to !== undefined && rebootRefusal === undefined)
        return { ...unit, type: 'goes' as const, to, reason: `at the shutdown: ${unit.reason}` };
      const effect =
        rebootRefusal === undefined
          ? 'down during the reboot'
          : `holds the reboot up (${rebootRefusal})`;
      return { ...unit, reason: `${effect}: ${unit.reason}` };
    });
    return [
      `${nameOf(plan.machine)}:`,
      ...drainPlanLines({ ...plan, units }, nameOf, terminal.hasColour),
      ...drainBlockerLines('reboot', plan, nameOf),
    ].join('\n');
  });
  const note =
    'A machine that has rebooted can take the units of the next one, instead of those shown.';
  terminal.print([...texts, ...(plans.length > 1 ? [note] : [])].join('\n\n'));
}

interface Waiting extends Omit<WaitContext, 'revision'> {
  readonly begun: readonly RebootBegunBody[];
  /** Whether progress output is suppressed. */
  readonly isQuiet: boolean;
}

/** Tolerate a long outage, because the contacted musterd or the only etcd may be rebooting. */
const outageTimeoutMs = 15 * 60_000;

/**
 * Waits until machines have been rebooted and checked, and prints their steps.
 * @throws {CommandFailedError} if a reboot fails or is canceled, or on a timeout
 * @throws {InterruptedError}
 */
async function waitForReboots(
  client: ApiClient,
  waiting: Waiting,
): Promise<readonly MachineOsUpdateRow[]> {
  const { begun, timeout } = waiting;
  const revision = Math.max(...begun.map((each) => each.revision));
  const progress = new Progress(waiting);
  await pollOperationOrThrow({
    ...waiting,
    revision,
    outageTimeoutMs,
    ask: () => client.updates(revision),
    // Use a fixed pause, because slow responses here come from a rebooting etcd, not from load.
    pauseMs: () => 500,
    isOver: (updates) => {
      progress.show(updates);
      return progress.done.size === begun.length;
    },
    timedOut: () => `it is not done after ${timeout} s, and goes on: see \`musterctl updates\``,
    goesOn: 'the reboot goes on',
  });
  return [...progress.done.values()];
}

class Progress {
  readonly done = new Map<string, MachineOsUpdateRow>();
  readonly #waiting: Waiting;
  /** The status that was last printed about each machine. */
  readonly #shown = new Map<
    string,
    { readonly state: string; readonly line: string; readonly at: number }
  >();

  constructor(waiting: Waiting) {
    this.#waiting = waiting;
  }

  /** Prints each machine's progress. @throws {CommandFailedError} if a reboot fails or is canceled */
  show(body: OsUpdatesBody): void {
    const nameOf = hostnameLookup(body);
    for (const { machine, bootId } of this.#waiting.begun) {
      if (this.done.has(machine)) continue;
      const now = body.machines.find((each) => each.machine === machine);
      const name = nameOf(machine);
      if (now === undefined || (now.task !== 'reboot' && now.bootId === bootId)) {
        throw new CommandFailedError(`the reboot of ${name} was called off`);
      }
      if (now.problem !== null) {
        throw new CommandFailedError(
          `${name}: ${osUpdateReasonText(now, nameOf)}. Mend it and it goes on; \`musterctl uncordon ${name}\` takes it as it is`,
        );
      }
      if (now.task === 'reboot')
        this.#print(now, `${name}: ${now.state}, ${osUpdateReasonText(now, nameOf)}`);
      else {
        this.done.set(machine, now);
        this.#print({ machine, state: 'updated' }, `${name} has rebooted.`);
      }
    }
  }

  /** Prints a new state at once, but rate-limits changed details within the same state. */
  #print({ machine, state }: Pick<MachineOsUpdateRow, 'machine' | 'state'>, line: string): void {
    const [last, at] = [this.#shown.get(machine), performance.now()];
    if (last?.state === state && (last.line === line || at - last.at < waitMessageIntervalMs))
      return;
    this.#shown.set(machine, { state, line, at });
    if (!this.#waiting.isQuiet) this.#waiting.terminal.print(line);
  }
}
