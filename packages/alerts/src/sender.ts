import { httpRequestOnce } from '@muster/client/exchange';
import type { UnitCommandRequest } from '@muster/control/runs/run-own-command';
import type { ExecResult } from '@muster/core/interfaces/exec';
import type { AlertSettingsRegistry } from '@muster/core/interfaces/unit-registry';
import type { AlertEvent, AlertState, NotifySettings } from '@muster/core/model/notify';
import { errorCodeOf, messageOf } from '@muster/core/runtime/errors';
import { shortList } from '@muster/core/text/first-few';
import { adaptToChat } from './chat-requests.ts';
import { statusStep } from './next-steps.ts';
import type { DeliveryResult } from './plan-changes.ts';

export interface AlertSenderOptions {
  readonly registry: Pick<AlertSettingsRegistry, 'read'>;
  readonly clusterName: () => Promise<string>;
  readonly runUnit: (command: UnitCommandRequest) => Promise<ExecResult>;
}

/** The methods never reject, and the reason of a failure never reveals the URL. */
export interface AlertSender {
  send(record: AlertState, signal: AbortSignal): Promise<DeliveryResult>;
  /** Resolves with null on success, or else with the reason. */
  beat(signal: AbortSignal): Promise<string | null>;
}

const httpTimeoutMs = 10_000;
const unitTimeoutMs = 60_000;
const maxRetryAfterMs = 3600_000;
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
    if (stored === null) return { sent: record, failure: 'notifications are off' };
    const { unit, format } = stored.settings;
    const cluster = await clusterName();
    if (unit !== null) {
      const input = formatAlertBody(cluster, record, format);
      const result = await runUnit({ unit, input, timeoutMs: unitTimeoutMs, signal });
      return { sent: record, failure: failureOf(unit, result) };
    }
    const { webhook } = stored.urls;
    if (webhook === null) return { sent: record, failure: 'no webhook is set' };
    const headers = { 'content-type': contentTypes[format] };
    return postWhatFits(record, (part) => {
      const request = { url: webhook, body: formatAlertBody(cluster, part, format) };
      const { url, body } = adaptToChat(request, format);
      return call('webhook', url, { method: 'POST', headers, body, signal });
    });
  };
  const beat: AlertSender['beat'] = async (signal) => {
    const url = (await registry.read())?.urls.heartbeat ?? null;
    return (await call('heartbeat', url, { method: 'GET', signal }))?.why ?? null;
  };
  return {
    send: (record, signal) =>
      send(record, signal).catch((error: unknown) => ({ sent: record, failure: messageOf(error) })),
    beat: (signal) => beat(signal).catch(messageOf),
  };
}

interface Failure {
  readonly why: string;
  readonly status?: number;
  readonly retryAfterMs?: number;
}

/**
 * Halves a message until the receiver no longer finds it too large. The rest stays in the queue, so
 * that one delivery never has two accepted calls, of which a failure would repeat the first.
 */
async function postWhatFits(
  sent: AlertState,
  post: (part: AlertState) => Promise<Failure | null>,
): Promise<DeliveryResult> {
  const failure = await post(sent);
  const { unsent } = sent;
  const mayBeTooLarge = failure?.status === 400 || failure?.status === 413;
  if (!mayBeTooLarge || unsent.length < 2)
    return { sent, failure: failure?.why ?? null, retryAfterMs: failure?.retryAfterMs ?? 0 };
  return postWhatFits({ ...sent, unsent: unsent.slice(0, Math.floor(unsent.length / 2)) }, post);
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
    const { status, headers } = await httpRequestOnce(new URL(url), {
      ...request,
      limitMs: httpTimeoutMs,
    });
    if (status >= 200 && status < 300) return null;
    const hint = status < 400 ? ', and redirects are not followed' : '';
    const why = `the ${what} has answered with status ${status}${hint}`;
    return { why, status, retryAfterMs: retryAfterMsOf(headers['retry-after'] ?? '') };
  } catch (error) {
    // Prefer the code of Node's errors, because their messages reveal the host.
    return { why: `the call of the ${what} has failed: ${errorCodeOf(error) || messageOf(error)}` };
  }
}

/** `Retry-After` has seconds or a date. A wrong one must not silence the alerts for long. */
function retryAfterMsOf(header: string): number {
  const ms = /^[\d.]+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return ms > 0 ? Math.min(ms, maxRetryAfterMs) : 0;
}

/**
 * ntfy turns messages over 4,096 bytes into attachments, and Discord refuses more than 2,000
 * characters, including the name of the cluster and a code fence. Titles have one byte per character.
 */
const maxTextLength = { text: 3800, json: 1900, chat: 1880 };

/** Returns the body of a notification. A record without changes gives the test message. */
export function formatAlertBody(
  cluster: string,
  record: AlertState,
  format: NotifySettings['format'],
): string {
  const { open, unsent: changes, dropped } = record;
  const text =
    changes.length === 0
      ? 'Test: notifications of muster arrive here'
      : textOf(record, maxTextLength[format]);
  // Google Chat refuses fields that it does not know.
  if (format === 'chat') return `${JSON.stringify({ text: `Cluster ${cluster}\n${text}` })}\n`;
  const body = { cluster, text, open: open.length, ...(dropped > 0 && { dropped }), changes };
  return `${format === 'text' ? text : JSON.stringify(body)}\n`;
}

/**
 * In a burst, lines about units and deploys are left out first, so that they hide no dead machine.
 * The steps of the first problem always stay. Those of others get the room that the titles leave.
 */
function textOf({ unsent, dropped }: AlertState, maxLength: number): string {
  const isUnit = ({ key }: AlertEvent): number => Number(/^(unit|deploy)\//.test(key));
  const ranked = unsent.toSorted((a, b) => isUnit(a) - isUnit(b));
  const first = ranked.find(({ state }) => state === 'began');
  const texts = new Map<AlertEvent, string>();
  let room = maxLength;
  const add = (change: AlertEvent, text: string): boolean => {
    if (text.length >= room) return false;
    room -= text.length + 1;
    texts.set(change, (texts.get(change) ?? '') + text);
    return true;
  };
  if (first !== undefined) add(first, headlineOf(first) + stepsOf(first));
  const others = ranked.filter((change) => !texts.has(change) && add(change, headlineOf(change)));
  const bare = others.filter((change) => change.state === 'began' && !add(change, stepsOf(change)));

  const lines = unsent.flatMap((change) => texts.get(change) ?? []);
  const more = dropped + unsent.length - lines.length;
  if (more > 0) lines.push(`And ${more} more: see musterctl status`);
  else if (bare.length > 0) lines.push(statusStep);
  return lines.join('\n');
}

function headlineOf({ state, code, title, down = [] }: AlertEvent): string {
  if (code === 'deployed') return `Deployed: ${title}`;
  if (state === 'began') return `Began: ${title}`;
  if (down.length === 0) return `Ended: ${title}`;
  const clause = `${shortList(down)} ${down.length === 1 ? 'is' : 'are'} still down`;
  return `Ended: ${title}\n  But ${clause}, for another reason: musterctl status`;
}

function stepsOf({ code, remedy = statusStep, recovery = [] }: AlertEvent): string {
  // The steps after a rollback speak of packages, which the first line of `recovery` names.
  const packages = code === 'packages-stopped' ? recovery.slice(0, 1) : [];
  return ['', ...packages, remedy].join('\n').replaceAll('\n', '\n  ');
}
