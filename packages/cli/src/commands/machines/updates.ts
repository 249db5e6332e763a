import type { Command } from 'commander';
import { parseTimeSpan, parseUpdateWindow } from '@muster/core';
import type { UpdateGroupPatch } from '@muster/protocol';
import { UsageError } from '../../args/errors.ts';
import { assertFreshResponse, throwUpgradeHint } from '../../connection/api-errors.ts';
import type { CommandContext } from '../../connection/context.ts';
import { textFormatOption, printData } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';
import { updateGroupLines, osUpdateStatusLines } from '../../updates/update-lines.ts';

const switches = [
  [
    'pause',
    'begin no more reboots; a machine that is already down is still checked',
    { isPaused: true },
  ],
  ['resume', 'continue after a pause', { isPaused: false }],
  ['off', 'turn automatic reboots off, and remove their settings', null],
] as const;

export function addOsUpdatesCommand(program: Command, context: CommandContext): void {
  const updates = program
    .command('updates')
    .description('show or set how machines are rebooted for OS updates');
  updates
    .command('show', { isDefault: true })
    .description('show which machines need a reboot, and what they wait for')
    .addOption(textFormatOption())
    .action(async ({ output }: OutputOptions) => {
      const { terminal, connect } = context;
      const body = await connect().updates().catch(throwUpgradeHint);
      if (output !== 'text') await printData(terminal, output, body);
      else terminal.print(osUpdateStatusLines(body, Date.now(), terminal.hasColour).join('\n'));
      assertFreshResponse(context);
    });
  updates
    .command('set')
    .description('turn automatic reboots on, or change their settings')
    .usage('[options] [group] <key=value...>')
    .argument('<key=value...>', 'slots=, zone=, window= or settle=; a group may come before them')
    .addOption(textFormatOption())
    .action((words: string[], options: OutputOptions) =>
      change(context, options, parseUpdateSettings(words)),
    );
  for (const [verb, description, patch] of switches) {
    updates
      .command(verb)
      .description(description)
      .argument('[group]', 'the machines with this value of the metadata update-group', 'default')
      .addOption(textFormatOption())
      .action((group: string, options: OutputOptions) =>
        change(context, options, { group, patch }),
      );
  }
}

async function change(
  { connect, terminal }: CommandContext,
  { output }: OutputOptions,
  { group, patch }: { readonly group: string; readonly patch: UpdateGroupPatch | null },
): Promise<void> {
  const client = connect();
  const body = await client.setUpdates(group, patch).catch(throwUpgradeHint);
  if (output !== 'text') await printData(terminal, output, body);
  else terminal.print(updateGroupLines(group, body.group).join('\n'));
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

const maxSlots = 1000;
const maxSettleMs = 7 * 86_400_000;

/** Reads the words of `updates set [GROUP] KEY=VALUE…`. @throws {UsageError} */
function parseUpdateSettings(words: readonly string[]): {
  readonly group: string;
  readonly patch: UpdateGroupPatch;
} {
  const [first = ''] = words;
  const hasGroup = !first.includes('=');
  const pairs = words.slice(hasGroup ? 1 : 0);
  if (pairs.length === 0) throw new UsageError('name a setting, such as slots=1');
  return {
    group: hasGroup ? first : 'default',
    patch: Object.assign({}, ...pairs.map(readSetting)),
  };
}

function readSetting(pair: string): UpdateGroupPatch {
  const [, key = '', value = ''] = /^(\w+)=(.*)$/s.exec(pair) ?? [];
  const refuse = (problem: string): never => {
    throw new UsageError(`${JSON.stringify(pair)}: ${problem}`);
  };
  switch (key) {
    case 'slots': {
      const slots = /^\d+$/.test(value) ? Number(value) : 0;
      return slots >= 1 && slots <= maxSlots
        ? { slots }
        : refuse(`it has to be a number from 1 to ${maxSlots}`);
    }
    case 'zone':
      return { zone: value === '' ? null : value };
    case 'window': {
      if (value === '') return { window: null };
      const window = parseUpdateWindow(value);
      return typeof window === 'string' ? refuse(window) : { window: value };
    }
    case 'settle': {
      const settleMs = Math.round(parseTimeSpan(value) ?? Infinity);
      return settleMs <= maxSettleMs
        ? { settleMs }
        : refuse('it has to be a time span of up to 7d, such as 90s or 1h');
    }
    default:
      return refuse(
        'the settings are slots=, zone=, window= and settle=; a value with blanks needs quotes',
      );
  }
}
