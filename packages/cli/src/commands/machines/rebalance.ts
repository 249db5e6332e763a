import type { Command } from 'commander';
import type { RebalancePlanBody } from '@muster/protocol';
import { OperationError, UsageError } from '../../args/errors.ts';
import { parseCount } from '../../args/option-values.ts';
import type { Context } from '../../connection/context.ts';
import { machineLabeler, withMachineLabels } from '../../output/machine-label.ts';
import { formatOption, printData } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';
import { moveTableLines } from '../../output/rebalance-lines.ts';
import type { WaitOptions } from '../../progress/poll-operation.ts';
import { waitForRebalance } from '../../progress/wait-for-rebalance.ts';

interface Options extends OutputOptions, WaitOptions {
  readonly dryRun?: boolean;
  readonly max?: number;
  readonly atOnce: number;
}

export function addRebalanceCommand(program: Command, context: Context): void {
  const rebalance = program
    .command('rebalance')
    .description('move running units to machines that suit them better');
  rebalance
    .command('run', { isDefault: true })
    .description('show the moves, and make them')
    .option('--dry-run', 'only show the moves')
    .option('--max <n>', 'make at most n moves', parseCount)
    .option('--at-once <n>', 'make up to n moves at the same time', parseCount, 1)
    .option('--no-block', 'do not wait for the moves')
    .addOption(formatOption())
    .action((options: Options) => run(context, options));
  rebalance
    .command('stop')
    .description('begin no more moves')
    .addOption(formatOption())
    .action(async ({ output }: OutputOptions) => {
      const body = await context.connect().stopRebalance();
      if (output !== 'text') return printData(context.terminal, output, body);
      context.terminal.print(stopped[body.result]);
    });
}

const stopped = {
  ending: 'No more moves are begun; those that were begun are ended.',
  cleared: 'The rebalance that had failed is forgotten.',
  none: 'No rebalance is under way.',
} as const;

async function run(context: Context, options: Options): Promise<void> {
  const { terminal } = context;
  const { output, max = null, atOnce, timeout } = options;
  if (max === 0 || atOnce === 0) throw new UsageError('--max and --at-once must be 1 or more');
  const client = context.connect();
  const plan = await client.rebalancePlan();
  const machineOf = machineLabeler(await client.machines(), false);
  const printLine = (line: string): void => {
    if (output === 'text') terminal.print(line);
  };
  const printResult = async (result: string): Promise<void> => {
    if (output !== 'text') await printData(terminal, output, { result, ...limited(plan, max) });
  };
  if (plan.obstacle !== null) {
    await printResult('hindered');
    throw new OperationError(
      withMachineLabels(`nothing is moved now: ${plan.obstacle}`, machineOf),
    );
  }
  if (plan.moves.length === 0) {
    printLine('Nothing to move: every unit is where it would be placed now, or has to stay.');
    return printResult('nothing');
  }
  for (const line of planLines(limited(plan, max), plan.moves.length)) printLine(line);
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

  function planLines({ moves }: RebalancePlanBody, all: number): string[] {
    const more = all - moves.length;
    return [
      ...moveTableLines(moves, { machineOf, hasColour: terminal.hasColour }),
      ...(more === 0 ? [] : [`${more} more would be moved without --max.`]),
    ];
  }
}

function limited(plan: RebalancePlanBody, max: number | null): RebalancePlanBody {
  return max === null ? plan : { ...plan, moves: plan.moves.slice(0, max) };
}
