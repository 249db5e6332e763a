import type { Command } from 'commander';
import type { ApiClient } from '@muster/client/client';
import type { RebalanceProgressBody } from '@muster/protocol/bodies';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import { parseCount } from '@muster/cli-base/args/option-values';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { machineLabeler, withMachineLabels } from '@muster/cli-base/output/machine-label';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { moveStartedLine, moveTableLines } from '@muster/cli-base/output/rebalance-lines';
import { pollOperationOrThrow } from '@muster/cli-base/progress/poll-operation';
import type { WaitContext, WaitOptions } from '@muster/cli-base/progress/poll-operation';

interface Options extends WaitOptions {
  readonly dryRun?: boolean;
  readonly max?: number;
  readonly atOnce: number;
}

export function defineRebalanceVerb(rebalance: Command, context: CommandContext): void {
  rebalance.description('move running units to machines that suit them better');
  rebalance
    .command('run', { isDefault: true })
    .description('show the moves, and make them')
    .option('--dry-run', 'only show the moves')
    .option('--max <n>', 'make at most n moves', parseCount)
    .option('--at-once <n>', 'make up to n moves at the same time', parseCount, 1)
    .option('--no-block', 'do not wait for the moves')
    .addOption(textFormatOption())
    .action((options: Options) => run(context, options));
  rebalance
    .command('stop')
    .description('begin no more moves')
    .addOption(textFormatOption())
    .action(async () => {
      const body = await context.connect().stopRebalance();
      await context.printResult(body, stopped[body.result]);
    });
}

const stopped = {
  ending: 'No more moves are begun; those that were begun are ended.',
  cleared: 'The rebalance that had failed is cleared.',
  none: 'No rebalance is under way.',
} as const;

async function run(context: CommandContext, options: Options): Promise<void> {
  const { terminal, printText: printLine } = context;
  const { max = null, atOnce, timeout } = options;
  if (max === 0 || atOnce === 0) throw new UsageError('--max and --at-once must be 1 or more');
  const client = context.connect();
  const plan = await client.rebalancePlan();
  const machineOf = machineLabeler(await client.machines());
  const moves = plan.moves.slice(0, max ?? Infinity);
  const printResult = (result: string) => context.printResult({ result, ...plan, moves });

  if (plan.obstacle !== null) {
    await printResult('hindered');
    throw new CommandFailedError(
      `nothing is moved now: ${withMachineLabels(plan.obstacle, machineOf)}`,
    );
  }
  if (plan.moves.length === 0) {
    printLine('Nothing to move: every unit is where it would be placed now, or has to stay.');
    return printResult('nothing');
  }
  for (const line of moveTableLines(moves, machineOf)) printLine(line);
  const more = plan.moves.length - moves.length;
  if (more > 0) printLine(`${more} more would be moved without --max.`);
  if (options.dryRun === true) return printResult('planned');
  const begun = await client.beginRebalance({ limit: max, atOnce });
  if (!options.block || begun.result === 'nothing') return printResult(begun.result);
  try {
    await waitForRebalance(client, { ...begun, timeout, terminal, machineOf, printLine });
  } catch (error) {
    await printResult('ended');
    throw error;
  }
  printLine('Done.');
  await printResult('done');
}

type End = RebalanceProgressBody['end'];

interface Waiting extends WaitContext {
  readonly machineOf: (id: string) => string;
  readonly printLine: (line: string) => void;
}

/**
 * Waits until a rebalance is over, and prints a line for each move when it begins.
 * @throws {CommandFailedError} if the rebalance fails, is stopped, or times out
 * @throws {InterruptedError}
 */
async function waitForRebalance(client: ApiClient, waiting: Waiting): Promise<void> {
  const { machineOf, printLine, timeout } = waiting;
  const printed = new Set<string>();
  const seen: { revision: number; end: End } = { revision: waiting.revision, end: null };
  await pollOperationOrThrow({
    throwsOnTimeout: true,
    ...waiting,
    ask: async (known, signal) => {
      const answer = await client.rebalanceAfter(known, signal);
      const hasEndedUnseen = known === 0 && answer.rebalance === null;
      if (hasEndedUnseen) seen.end ??= await endInEvents(client, seen.revision, signal);
      return answer;
    },
    pauseMs: () => 0,
    isOver: ({ revision, rebalance }) => {
      if (rebalance === null) return true;
      Object.assign(seen, { revision, end: rebalance.end });
      for (const move of rebalance.moves) {
        const line = moveStartedLine(move, machineOf);
        if (!printed.has(line)) printLine(line);
        printed.add(line);
      }
      return rebalance.end?.type === 'failed' && rebalance.moves.length === 0;
    },
    timedOut: () => `it is not over after ${timeout} s, and goes on`,
    goesOn: 'what was asked for goes on',
  });
  if (seen.end === null) return;
  const what = seen.end.type === 'failed' ? 'nothing more is moved' : 'it was stopped';
  throw new CommandFailedError(`${what}: ${seen.end.reason}`);
}

/** Looks up how a rebalance ended in the events, in case its record vanished during an outage. */
async function endInEvents(client: ApiClient, after: number, signal: AbortSignal): Promise<End> {
  const types = ['rebalance-stopped', 'rebalance-failed', 'rebalance-over'];
  for await (const line of client.events({ after: String(after), types, follow: false }, signal)) {
    if (line.type !== 'event') continue;
    const { type, reason } = line.event;
    if (reason === null) return null;
    return { type: type === 'rebalance-failed' ? 'failed' : 'stopped', reason };
  }
  return null;
}
