import type { Command } from 'commander';
import type { Context } from '../../connection/context.ts';
import { withBlockOptions } from '../../progress/change-options.ts';
import type { BlockOptions } from '../../progress/change-options.ts';
import { changeUnits } from '../../units/change-units.ts';

export function addUnload(program: Command, context: Context): void {
  withBlockOptions(program.command('unload'))
    .description('stop units and take them off their machines')
    .argument('<unit...>', 'names or patterns of units')
    .action(async (args: string[], options: BlockOptions) => {
      await changeUnits(context, {
        verb: 'unload',
        args,
        options,
        choose: () => ({ type: 'request', change: { desiredState: 'inactive' } }),
        until: 'inactive',
      });
    });
}
