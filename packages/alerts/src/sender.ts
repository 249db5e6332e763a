import { httpRequestOnce } from '@muster/client';
import type { UnitCommandRequest } from '@muster/control/runs/run-own-command';
import { messageOf } from '@muster/core';
import type {
  AlertEvent,
  AlertState,
  AlertSettingsRegistry,
  ExecResult,
  NotifySettings,
} from '@muster/core';

export interface AlertSenderOptions {
  readonly registry: Pick<AlertSettingsRegistry, 'read'>;
  readonly clusterName: () => Promise<string>;
  readonly runUnit: (command: UnitCommandRequest) => Promise<ExecResult>;
}

/** Each method resolves with null on success, or else with a reason that never reveals the URL. */
export interface AlertSender {
  send(record: AlertState, signal: AbortSignal): Promise<string | null>;
  beat(signal: AbortSignal): Promise<string | null>;
}

const httpTimeoutMs = 10_000;
const unitTimeoutMs = 60_000;
const contentTypes = {
  json: 'application/json',
  chat: 'application/json',
  text: 'text/plain; charset=utf-8',
};

/**
 * The sender reads its URLs from etcd for each call, so a heartbeat also proves that etcd works.
 */
export function createAlertSender({
  registry,
  clusterName,
  runUnit,
}: AlertSenderOptions): AlertSender {
  const send: AlertSender['send'] = async (record, signal) => {
    const stored = await registry.read();
    if (stored === null) return 'notifications are off';
    const { unit, format } = stored.settings;
    const cluster = await clusterName();
    if (unit !== null) {
      const input = formatAlertBody(cluster, record, format);
      return failureOf(unit, await runUnit({ unit, input, timeoutMs: unitTimeoutMs, signal }));
    }
    const headers = { 'content-type': contentTypes[format] };
    return postInParts(record, (part) => {
      const body = formatAlertBody(cluster, part, format);
      return call('webhook', stored.urls.webhook, { method: 'POST', headers, body, signal });
    });
  };
  const beat: AlertSender['beat'] = async (signal) => {
    const url = (await registry.read())?.urls.heartbeat ?? null;
    return (await call('heartbeat', url, { method: 'GET', signal }))?.why ?? null;
  };
  return {
    send: (record, signal) => send(record, signal).catch(messageOf),
    beat: (signal) => beat(signal).catch(messageOf),
  };
}

interface Failure {
  readonly why: string;
  readonly status?: number;
}

/** Splits a rejected message in halves, as receivers limit sizes (Discord: 2,000 characters). */
async function postInParts(
  record: AlertState,
  post: (part: AlertState) => Promise<Failure | null>,
): Promise<string | null> {
  const failure = await post(record);
  const { unsent } = record;
  const mayBeTooLarge = failure?.status === 400 || failure?.status === 413;
  if (!mayBeTooLarge || unsent.length < 2) return failure?.why ?? null;
  const half = Math.floor(unsent.length / 2);
  return (
    (await postInParts({ ...record, unsent: unsent.slice(0, half) }, post)) ??
    postInParts({ ...record, unsent: unsent.slice(half), dropped: 0 }, post)
  );
}

function failureOf(unit: string, result: ExecResult): string | null {
  if (result.type !== 'exited') return `${unit}: ${result.reason}`;
  if (result.stopped === 'timeout') return `${unit} has not ended within ${unitTimeoutMs / 1000} s`;
  if (result.stopped !== undefined) return `${unit} was stopped`;
  const { code, status } = result.exit;
  if (code === 'exited' && status === 0) return null;
  return `${unit} has ended with ${code === 'exited' ? 'status' : 'signal'} ${status}`;
}

async function call(
  what: string,
  url: string | null,
  request: Omit<Parameters<typeof httpRequestOnce>[1], 'limitMs'>,
): Promise<Failure | null> {
  if (url === null) return { why: `no ${what} is set` };
  try {
    // The response body is never shown, because it may contain the secret URL.
    const { status } = await httpRequestOnce(new URL(url), { ...request, limitMs: httpTimeoutMs });
    if (status >= 200 && status < 300) return null;
    const hint = status < 400 ? ', and redirects are not followed' : '';
    return { why: `the ${what} has answered with status ${status}${hint}`, status };
  } catch (error) {
    // Prefer the code of Node's errors, because their messages reveal the host.
    return { why: `the call of the ${what} has failed: ${Object(error).code ?? messageOf(error)}` };
  }
}

/** ntfy turns messages over 4,096 bytes into attachments. Titles have one byte per character. */
const maxTextLength = 3800;

/** Returns the body of a notification. A record without changes gives the test message. */
export function formatAlertBody(
  cluster: string,
  record: AlertState,
  format: NotifySettings['format'],
): string {
  const { open, unsent: changes, dropped } = record;
  const text = changes.length === 0 ? 'Test: notifications of muster arrive here' : textOf(record);
  // Google Chat refuses fields that it does not know.
  if (format === 'chat') return `${JSON.stringify({ text: `Cluster ${cluster}\n${text}` })}\n`;
  const body = { cluster, text, open: open.length, ...(dropped > 0 && { dropped }), changes };
  return `${format === 'text' ? text : JSON.stringify(body)}\n`;
}

function textOf({ unsent, dropped }: AlertState): string {
  let length = 0;
  const lines = unsent
    .map(changeText)
    .filter((line) => (length += line.length + 1) <= maxTextLength);
  const more = dropped + unsent.length - lines.length;
  return [...lines, ...(more > 0 ? [`And ${more} more: see musterctl status`] : [])].join('\n');
}

function changeText({ state, code, title, recovery }: AlertEvent): string {
  const headline = `${state === 'began' ? 'Began' : 'Ended'}: ${title}`;
  if (recovery === undefined) return headline;
  const caption =
    code === 'packages-stopped'
      ? 'Check that it was taken back, and continue without the bad package:'
      : 'If it is lost for good, make sure that it is off, and run:';
  return [headline, caption, ...recovery].join('\n  ');
}
