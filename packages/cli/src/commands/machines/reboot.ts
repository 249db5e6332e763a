import type { Command } from 'commander';
import { ApiError } from '@muster/client';
import type { ApiClient } from '@muster/client';
import type { DrainBody, RebootBegunBody } from '@muster/protocol';
import { throwUpgradeHint } from '../../connection/api-errors.ts';
import type { Context } from '../../connection/context.ts';
import { findMachines, machineArgHelp } from '../../connection/find-machine.ts';
import { drainBlockerLines, drainPlanLines } from '../../output/drain-lines.ts';
import { formatOption, printData } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';
import type { Terminal } from '../../output/terminal.ts';
import type { WaitOptions } from '../../progress/poll-operation.ts';
import { hostnameLookup } from '../../updates/update-lines.ts';
import { waitForReboots } from '../../updates/wait-for-reboots.ts';

interface Options extends OutputOptions, WaitOptions {
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

interface Request extends Options {
  readonly machines: readonly string[];
  readonly nameOf: (id: string) => string;
}

export function addRebootCommand(program: Command, { connect, terminal }: Context): void {
  program
    .command('reboot')
    .description('drain, reboot and check machines, one after the other')
    .argument('<machine...>', machineArgHelp)
    .option('--dry-run', 'only show what would become of their units')
    .option('--force', 'also stop running jobs, and ignore MaxUnavailable=')
    .option('--no-block', 'do not wait for the result')
    .addOption(formatOption())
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
  const plans: DrainBody[] = [];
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
