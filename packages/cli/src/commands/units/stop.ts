import type { UnitBody } from '@muster/protocol';
import type { Command } from 'commander';
import { withBlockOptions } from '../../progress/block-options.ts';
import type { BlockOptions } from '../../progress/block-options.ts';
import { changeUnits } from '../../units/change-units.ts';
import type { Choice } from '../../units/change-units.ts';
import type { Context } from '../../connection/context.ts';
import type { ProgramName } from '../../args/program-name.ts';

export function addStop(program: Command, context: Context): void {
  withBlockOptions(program.command('stop'))
    .description('stop units; they stay loaded on their machines')
    .argument('<unit...>', 'names or patterns of units')
    .action(async (args: string[], options: BlockOptions) => {
      await changeUnits(context, {
        verb: 'stop',
        args,
        options,
        choose: (unit) => choose(unit, context.programName),
        until: 'loaded',
      });
    });
}

/** fleetctl treats a unit that is on no machine as inactive. */
function choose({ desiredState, machines }: UnitBody, programName: ProgramName): Choice {
  const isUnplaced = machines.length === 0;
  if (desiredState === 'inactive' || (isUnplaced && programName === 'fleetctl')) {
    return { type: 'inactive' };
  }
  // A loaded unit may run because a timer, a socket or another unit has started it.
  const change = { desiredState: 'loaded', stop: true } as const;
  return { type: 'request', change, isUnplaced, hasRequestedState: desiredState === 'loaded' };
}
