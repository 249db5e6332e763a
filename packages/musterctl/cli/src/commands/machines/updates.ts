import type { Command } from 'commander';
import { messageOf } from '@muster/core/runtime/errors';
import { parseTimeSpan } from '@muster/core/text/time-span';
import { updatesCommand } from '@muster/core/updates/package-rollout';
import { parseUpdateWindow } from '@muster/core/updates/window';
import type { PackageAction, PackageSkipRequest, UpdateGroupPatch } from '@muster/protocol/bodies';
import { UsageError } from '@muster/cli-base/args/errors';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { textFormatOption, printData } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { downtimeLines } from '../../updates/downtime-lines.ts';
import { listSkippedVersions } from '../../updates/package-lines.ts';
import { osReleaseAdvice } from '../../updates/release-lines.ts';
import {
  hostnameLookup,
  updateGroupLines,
  osUpdateStatusLines,
} from '../../updates/update-lines.ts';

const switches = [
  [
    'pause',
    'begin no more updates; a machine that installs or is down still finishes',
    { isPaused: true },
  ],
  ['resume', 'continue after a pause', { isPaused: false }],
  ['off', 'turn automatic updates off, and remove their settings', null],
] as const;

const packageActions = {
  start: {
    description: 'install the pending packages now, without the window, or repair a failed update',
    result:
      'goes on without the window. `musterctl updates` shows whether there are updates, and their progress',
  },
  accept: {
    description: 'let the other machines install the packages that the canary has',
    result: 'is accepted',
  },
  abandon: {
    description: 'give up a package update, and wait for newer versions',
    result:
      'is abandoned. This rolls back no packages on the canary. If it is drained, `musterctl uncordon` ends that',
  },
  undo: {
    description: 'let the canary roll back its package update, and stop the rollout',
    result:
      'is stopped. The canary is drained, rolls it back and reboots, which `musterctl updates` shows',
  },
} as const;

const skipActions = [
  ['skip', 'leave the pending version of a source package out on all machines'],
  ['unskip', 'allow the skipped versions of a source package again'],
] as const;

type SkipOptions = OutputOptions & { readonly group: string };

const groupHelp = 'the machines with this value of the metadata update-group';

export function defineOsUpdatesVerb(updates: Command, context: CommandContext): void {
  updates.description('show or set how machines install OS updates and reboot');
  updates
    .command('show', { isDefault: true })
    .description('show which machines need an update or a reboot, and what they wait for')
    .addOption(textFormatOption())
    .action(async () => {
      const { terminal, connect, printResult } = context;
      const body = await connect().updates();
      await printResult(body, () => osUpdateStatusLines(body, Date.now(), terminal.hasColour));
      assertFreshResponse(context);
    });
  updates
    .command('set')
    .description('turn automatic updates on, or change their settings')
    .usage('[options] [group] <key=value...>')
    .argument(
      '<key=value...>',
      'install=, soak=, rollback=, release=, slots=, zone=, window= or settle=; a group may come before them',
    )
    .option('--force', 'with release=, upgrade even without a way back, or if a project may break')
    .addOption(textFormatOption())
    .action((words: string[], options: OutputOptions & { readonly force?: true }) =>
      change(context, options, parseUpdateSettings(words, options.force === true)),
    );
  const groupCommand = (verb: string, description: string): Command =>
    updates
      .command(verb)
      .description(description)
      .argument('[group]', groupHelp, 'default')
      .addOption(textFormatOption());
  for (const [verb, description, patch] of switches) {
    groupCommand(verb, description).action((group: string, options: OutputOptions) =>
      change(context, options, { group, patch }),
    );
  }
  for (const action of ['start', 'accept', 'abandon', 'undo'] as const) {
    groupCommand(action, packageActions[action].description).action(
      (group: string, options: OutputOptions) => act(context, options, { group, action }),
    );
  }
  for (const [action, description] of skipActions) {
    updates
      .command(action)
      .description(description)
      .argument('<package...>', 'a package that "updates" lists')
      .option('--group <group>', groupHelp, 'default')
      .addOption(textFormatOption())
      .action((packages: string[], options: SkipOptions) =>
        skip(context, options, { action, packages }),
      );
  }
}

async function skip(
  { connect, terminal }: CommandContext,
  { output, group }: SkipOptions,
  request: PackageSkipRequest,
): Promise<void> {
  const client = connect();
  const body = await client.skipPackages(group, request);
  if (output !== 'text') return printData(terminal, output, body);
  const list = listSkippedVersions(body.versions);
  terminal.print(
    request.action === 'skip'
      ? `The group ${group} skips ${list}. Later versions are installed as usual.`
      : `The group ${group} no longer skips ${list}.`,
  );
  const all = await readAdvice(terminal, client.updates(body.revision));
  if (all === null) return;
  const names = body.installedOn.map(hostnameLookup(all)).join(', ');
  if (names !== '')
    terminal.print(
      `This does not roll it back on ${names}. If it does harm, install the old version there before you continue.`,
    );
  const { stage } = all.packageRollouts?.find((each) => each.group === group) ?? {};
  const how = stage === 'stopped' || stage === 'abandoned' ? 'the rollout' : 'without the window';
  terminal.print(`To continue ${how}: ${updatesCommand('start', group)}`);
}

async function act(
  { connect, terminal }: CommandContext,
  { output }: OutputOptions,
  { group, action }: { readonly group: string; readonly action: PackageAction },
): Promise<void> {
  const client = connect();
  const body = await client.actOnPackages(group, action);
  if (output !== 'text') return printData(terminal, output, body);
  terminal.print(`The package update of the group ${group} ${packageActions[action].result}.`);
  if (action !== 'start') return;
  const all = await readAdvice(terminal, client.updates(body.revision));
  const downtime = all && (await readAdvice(terminal, downtimeLines(client, all, group)));
  for (const line of downtime ?? []) terminal.print(line);
}

/** The change is stored by now, so a read that only explains it must not fail the command. */
function readAdvice<T>(terminal: Terminal, read: Promise<T>): Promise<T | null> {
  return read.catch((error: unknown) => {
    terminal.printError(
      `warning: the change is stored, but its effects cannot be shown: ${messageOf(error)}`,
    );
    return null;
  });
}

async function change(
  { connect, terminal }: CommandContext,
  { output }: OutputOptions,
  { group, patch }: { readonly group: string; readonly patch: UpdateGroupPatch | null },
): Promise<void> {
  const client = connect();
  const body = await client.setUpdates(group, patch);
  if (output !== 'text') await printData(terminal, output, body);
  const all = await readAdvice(terminal, client.updates(body.revision));
  if (all === null) return;
  const { groups, machines } = all;
  if (output === 'text') {
    terminal.print(updateGroupLines(group, body.group, all).join('\n'));
    if (patch?.release !== undefined)
      for (const line of osReleaseAdvice(all, group)) terminal.print(line);
    const downtime =
      (patch?.install ?? patch?.release) &&
      (await readAdvice(terminal, downtimeLines(client, all, group)));
    for (const line of downtime || []) terminal.print(line);
  }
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
const maxSpanMs = 7 * 86_400_000;

/** Reads the words of `updates set [GROUP] KEY=VALUE…`. @throws {UsageError} */
function parseUpdateSettings(
  words: readonly string[],
  isForced: boolean,
): {
  readonly group: string;
  readonly patch: UpdateGroupPatch;
} {
  const [first = ''] = words;
  const hasGroup = !first.includes('=');
  const pairs = words.slice(hasGroup ? 1 : 0);
  if (pairs.length === 0) throw new UsageError('name a setting, such as slots=1');
  const patch: UpdateGroupPatch = Object.assign({}, ...pairs.map(readSetting));
  const isUpgrade = typeof patch.release === 'string';
  if (isForced && !isUpgrade) throw new UsageError('--force applies only to release=NAME');
  return {
    group: hasGroup ? first : 'default',
    patch: isUpgrade ? { ...patch, upgrade: { isForced } } : patch,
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
    case 'rollback':
      if (/^packages$/i.test(value)) return { rollback: true, leavesBootLoader: true };
      return /^(on|off)$/i.test(value)
        ? { rollback: value.toLowerCase() === 'on' }
        : refuse('it has to be packages, on or off');
    case 'release':
      return { release: value === '' ? null : value };
    case 'zone':
      return { zone: value === '' ? null : value };
    case 'window': {
      if (value === '' || value.toLowerCase() === 'always') return { window: null };
      const window = parseUpdateWindow(value);
      return typeof window === 'string' ? refuse(window) : { window: value };
    }
    case 'settle':
    case 'soak': {
      const ms = Math.round(parseTimeSpan(value) ?? Infinity);
      if (ms > maxSpanMs) return refuse('it has to be a time span of up to 7d, such as 90s or 1h');
      return key === 'soak' ? { soakMs: ms } : { settleMs: ms };
    }
    case 'install': {
      const word = value.toLowerCase();
      if (word === 'all' || word === 'security') return { install: word };
      return word === 'off' || word === ''
        ? { install: null }
        : refuse('it has to be all, security or off');
    }
    default:
      return refuse(
        'the settings are install=, soak=, rollback=, release=, slots=, zone=, window= and settle=; a value with blanks needs quotes',
      );
  }
}
