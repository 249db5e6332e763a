import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { maxNotifyAfterMs, notifyFormats } from '@muster/core/model/notify';
import { escapeControls } from '@muster/core/text/printable';
import { formatTimeSpan, parseTimeSpan } from '@muster/core/text/time-span';
import { withDefaultSuffix } from '@muster/core/unit-file/unit-name';
import type { AlertSettingsBody, AlertSettingsPatch } from '@muster/protocol/bodies';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import { readSecretUrl } from '@muster/cli-base/args/read-secret';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { formatLocalDateTime } from '@muster/cli-base/output/time-text';

interface SetOptions extends Pick<AlertSettingsPatch, 'webhook' | 'unit' | 'format' | 'deploys'> {
  readonly heartbeat?: string | false;
  readonly after?: number;
  readonly test?: true;
}

export function defineNotifyVerb(notify: Command, context: CommandContext): void {
  const { connect, printResult } = context;
  const show = (body: AlertSettingsBody) =>
    printResult(body, () => linesOf(body).map(escapeControls));
  notify.description('send alerts when a problem begins or ends');
  notify
    .command('set')
    .description('turn notifications on, or change their settings')
    .option('--webhook <file>', 'a file with the URL that gets the messages, or -')
    .option('--unit <unit>', 'a loaded service that gets them as input instead')
    .option('--heartbeat <file>', 'a file with a URL to call each minute, or -')
    .option('--no-heartbeat', 'remove the heartbeat')
    .addOption(new Option('--format <format>', 'of the messages').choices(notifyFormats))
    .option('--after <time>', 'how long a problem must last (initially: 1min)', parseAfter)
    .option('--deploys', 'also announce each successful deploy')
    .option('--no-deploys', 'stop announcing deploys')
    .option('--test', 'send a test message first, and change nothing if that fails')
    .addOption(textFormatOption())
    .action(async (options: SetOptions) =>
      show(await connect().setNotify(await requestOf(options))),
    );
  notify
    .command('show')
    .description('show the settings, and what is not delivered')
    .addOption(textFormatOption())
    .action(async () => {
      await show(await connect().notify());
      assertFreshResponse(context);
    });
  notify
    .command('test')
    .description('send a test message, and call the heartbeat')
    .addOption(textFormatOption())
    .action(() => sendTest(context));
  notify
    .command('off')
    .description('turn notifications off, and remove the URLs')
    .addOption(textFormatOption())
    .action(async () => show(await connect().removeNotify()));
}

function parseAfter(text: string): number {
  const ms = Math.round(parseTimeSpan(text) ?? Infinity);
  if (ms <= maxNotifyAfterMs) return ms;
  throw new InvalidArgumentError('Give a time of up to a day, such as 30s or 5min.');
}

async function requestOf(options: SetOptions): Promise<AlertSettingsPatch> {
  const { webhook, unit, heartbeat, format, after, deploys } = options;
  if (webhook === '-' && heartbeat === '-' && !process.stdin.isTTY)
    throw new UsageError('only one URL can come from standard input: set one after the other');
  return {
    ...(webhook !== undefined && { webhook: await readSecretUrl('--webhook', webhook) }),
    ...(unit !== undefined && { unit: withDefaultSuffix(unit) }),
    ...(heartbeat !== undefined && {
      heartbeat: heartbeat === false ? null : await readSecretUrl('--heartbeat', heartbeat),
    }),
    ...(format !== undefined && { format }),
    ...(after !== undefined && { afterMs: after }),
    ...(deploys !== undefined && { deploys }),
    ...(options.test && { testFirst: true }),
  };
}

async function sendTest({ connect, printResult, printText }: CommandContext): Promise<void> {
  const { calls } = await connect().testNotify();
  await printResult({ calls });
  for (const { target, failure } of calls) if (failure === null) printText(`The ${target} works.`);
  const failures = calls.flatMap(({ failure }) => failure ?? []);
  if (failures.length > 0) throw new CommandFailedError(escapeControls(failures.join('; ')));
}

function linesOf({ settings, open, unsent, failure }: AlertSettingsBody): string[] {
  if (settings === null) return ['Notifications are off.'];
  const { hasWebhook, unit, hasHeartbeat, format, afterMs } = settings;
  const target = hasWebhook ? 'a webhook' : unit;
  const messages = `to ${target}, as ${format}, after ${formatTimeSpan(afterMs)}`;
  return [
    `Messages:  ${target === null ? 'none' : messages}`,
    `Heartbeat: ${hasHeartbeat ? 'each minute' : 'none'}`,
    ...(settings.deploys ? ['Deploys:   announced'] : []),
    ...(unsent === 0 ? [] : [`Unsent:    ${unsent}`]),
    ...(failure === null
      ? []
      : [`Failing:   since ${formatLocalDateTime(failure.since)}: ${failure.why}`]),
    ...open.map(({ title }) => `Open:      ${title}`),
  ];
}
