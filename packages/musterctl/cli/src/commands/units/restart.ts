import type { Command } from 'commander';
import { UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findMachines, withMachineOption } from '@muster/cli-base/connection/find-machine';
import { withUnitWaitOptions } from '@muster/cli-base/progress/change-options';
import type { UnitWaitOptions } from '@muster/cli-base/progress/change-options';
import { stopUnloadOrRestart } from '../../units/change-units.ts';
import type { UnitRequestOrSkip } from '../../units/change-units.ts';
import type { SelectableUnit } from '../../units/select-units.ts';

interface RestartOptions extends UnitWaitOptions {
  readonly machine?: readonly string[];
  readonly rolling?: boolean;
}

export function defineRestartVerb(verb: Command, context: CommandContext): void {
  const command = withUnitWaitOptions(verb);
  withMachineOption(command, 'only this machine (repeatable)')
    .description('restart units on their machines')
    .argument('<unit...>', 'names or patterns of units')
    .option('--rolling', 'as a rolling update, within MaxUnavailable=')
    .action(async (args: string[], options: RestartOptions) => {
      const { machine, rolling = false } = options;
      if (rolling && machine !== undefined) {
        throw new UsageError('--rolling and --machine exclude each other');
      }
      const machines =
        machine === undefined ? null : await findMachines(context.connect(), machine);
      await stopUnloadOrRestart(context, {
        verb: 'restart',
        args,
        options,
        choose: (unit, isMatched) =>
          machines === null ? everywhere(unit, rolling) : onMachines(unit, machines, isMatched),
        until: 'launched',
        machines,
      });
    });
}

function everywhere({ desiredState }: SelectableUnit, rolling: boolean): UnitRequestOrSkip {
  return desiredState === 'inactive'
    ? { type: 'inactive' }
    : { type: 'request', change: { restart: true, ...(rolling ? { rolling } : {}) } };
}

/**
 * A unit that the user names has to be on all given machines. A unit that only a pattern selects is
 * restarted on those of the machines that have it.
 */
function onMachines(
  unit: SelectableUnit,
  machines: readonly string[],
  isMatched: boolean,
): UnitRequestOrSkip {
  const { name, desiredState } = unit;
  if (desiredState === 'inactive') return { type: 'inactive' };
  if (desiredState === 'loaded') {
    const message = `Unable to restart unit ${name} in state loaded on single machines; start runs it wherever it is`;
    return { type: 'refuse', message };
  }
  const holders = new Set(
    unit.machines.filter(({ role }) => role === 'holder').map(({ machine }) => machine),
  );
  const there = machines.filter((id) => holders.has(id));
  if (there.length === machines.length || (isMatched && there.length > 0)) {
    return { type: 'request', change: { restart: { machines: there } } };
  }
  const missing = machines.filter((id) => !holders.has(id));
  return { type: 'refuse', message: `Unit ${name} is not on ${missing.join(', ')}` };
}
