import { ConflictError, InvalidInputError } from '@muster/core';
import type { ClusterSnapshot, Revision } from '@muster/core';
import type { AlertSettingsBody, AlertSettingsPatch, AlertTestResultBody } from '@muster/protocol';
import { alertSettingsPatch } from '@muster/protocol/schemas/notify-schemas';
import { assertFeatureSupported } from '../http/assert-supported.ts';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { viewCatchUpTimeoutMs } from '../http/retry.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotGetHandler } from '../lists/list-handlers.ts';
import { readSecretBody } from '../v1/check-body.ts';
import { decideNotifySettings } from './decide-settings.ts';
import type { notifyOperations } from './operations.ts';

/** Sends a test message to each target. Returns an empty list if notifications are off. */
export type TestWebhookSender = (signal: AbortSignal) => Promise<AlertTestResultBody['calls']>;

const maxBodyBytes = 64 * 1024;

export function notifyHandlers(
  context: ApiContext,
  test: TestWebhookSender | undefined,
): HandlersOf<typeof notifyOperations> {
  const { units } = context;
  const answerWrite = async ({ res }: HttpExchange, revision: Revision | null): Promise<void> => {
    if (revision === null)
      throw new ConflictError('somebody else has just changed the notifications: try again');
    const view = await units.cluster();
    sendJson(res, 200, render(await view.atLeast(revision, viewCatchUpTimeoutMs)));
  };
  return {
    '/v1/notify': {
      GET: snapshotGetHandler(context, render),
      PATCH: async (exchange) => {
        const { origin } = writeContextOf(exchange, context);
        const request = await readRequest(exchange);
        const stored = await units.notify.read();
        const snapshot = (await units.cluster()).snapshot();
        assertFeatureSupported(snapshot, request.format === 'chat' ? 'chat' : 'notify');
        const known = { units: snapshot.units, origin };
        const { settings, urls } = decideNotifySettings(request, stored, known);
        await answerWrite(exchange, await units.notify.write(settings, urls));
      },
      DELETE: async (exchange) => answerWrite(exchange, await units.notify.remove()),
    },
    '/v1/notify/test': {
      POST: async ({ res, signal }) => {
        const calls = (await test?.(signal)) ?? [];
        if (calls.length === 0)
          throw new ConflictError(
            'notifications are off: turn them on with "musterctl notify set"',
          );
        sendJson(res, 200, { calls });
      },
    },
  };
}

function render({ revision, notify, notified }: ClusterSnapshot): AlertSettingsBody {
  const { open = [], unsent = [], dropped = 0, failure = null } = notified ?? {};
  const progress = { open, unsent: unsent.length + dropped, failure };
  if (notify === null) return { revision, settings: null, ...progress };
  const { modRevision: _, ...settings } = notify;
  return { revision, settings, ...progress };
}

async function readRequest(exchange: HttpExchange): Promise<AlertSettingsPatch> {
  const body = await readSecretBody(exchange, alertSettingsPatch, maxBodyBytes);
  if (body !== null) return body;
  throw new InvalidInputError(
    'the body must be JSON, and may have the texts "webhook", "unit" and "heartbeat", a "format" of json or text, and "afterMs" of up to a day',
  );
}
