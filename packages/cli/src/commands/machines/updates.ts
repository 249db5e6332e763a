import type { Command } from 'commander';
import type { GroupPatch } from '@muster/protocol';
import { assertCurrent, explainOldVersion } from '../../connection/api-errors.ts';
import type { Context } from '../../connection/context.ts';
import { dataOption, printData } from '../../output/print-data.ts';
import type { DataOptions } from '../../output/print-data.ts';
import { readSettings } from '../../updates/group-settings.ts';
import { settingsLines, updateLines } from '../../updates/update-lines.ts';

const switches = [
  [
    'pause',
    'begin no more reboots; a machine that is already down is still checked',
    { isPaused: true },
  ],
  ['resume', 'continue after a pause', { isPaused: false }],
  ['off', 'turn automatic reboots off, and remove their settings', null],
] as const;

export function addUpdates(program: Command, context: Context): void {
  const updates = program
    .command('updates')
    .description('show or set how machines are rebooted for OS updates');
  updates
    .command('show', { isDefault: true })
    .description('show which machines need a reboot, and what they wait for')
    .addOption(dataOption())
    .action(async ({ output }: DataOptions) => {
      const { terminal, connect } = context;
      const body = await connect().updates().catch(explainOldVersion);
      if (output !== 'text') await printData(terminal, output, body);
      else terminal.print(updateLines(body, Date.now(), terminal.hasColour).join('\n'));
      assertCurrent(context);
    });
  updates
    .command('set')
    .description('turn automatic reboots on, or change their settings')
    .usage('[options] [group] <key=value...>')
    .argument('<key=value...>', 'slots=, zone=, window= or settle=; a group may come before them')
    .addOption(dataOption())
    .action((words: string[], options: DataOptions) =>
      change(context, options, readSettings(words)),
    );
  for (const [verb, description, patch] of switches) {
    updates
      .command(verb)
      .description(description)
      .argument('[group]', 'the machines with this value of the metadata update-group', 'default')
      .addOption(dataOption())
      .action((group: string, options: DataOptions) => change(context, options, { group, patch }));
  }
}

async function change(
  { connect, terminal }: Context,
  { output }: DataOptions,
  { group, patch }: { readonly group: string; readonly patch: GroupPatch | null },
): Promise<void> {
  const client = connect();
  const body = await client.setUpdates(group, patch).catch(explainOldVersion);
  if (output !== 'text') await printData(terminal, output, body);
  else terminal.print(settingsLines(group, body.group).join('\n'));
  const { groups, machines } = await client.updates(body.revision);
  const running = groups.filter(({ paused }) => paused === null).map(({ name }) => name);
  if (patch === null || patch.isPaused === true) {
    if (running.length > 0) terminal.printError(`Updates go on in: ${running.join(', ')}`);
  } else if (!machines.some((each) => each.group === group)) {
    terminal.printError(
      `warning: no machine is in the group ${group}; the metadata update-group puts it there`,
    );
  }
}
