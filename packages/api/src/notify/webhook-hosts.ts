import { webhookServiceOf } from '@muster/core/model/notify';
import type { NotifySettings } from '@muster/core/model/notify';
import { InvalidInputError } from '@muster/core/runtime/errors';
import type { AlertSettingsPatch } from '@muster/protocol/bodies';

/**
 * Makes the URL of a well-known service work as it was copied. The format that the host needs is
 * chosen unless the request has one.
 */
export function adaptToWebhookHost(request: AlertSettingsPatch): AlertSettingsPatch {
  if (request.webhook === undefined || !URL.canParse(request.webhook)) return request;
  const url = new URL(request.webhook);
  const format = request.format ?? formatFor(url);
  if (format === null) return request;
  if (webhookServiceOf(url) !== 'discord') return { ...request, format };
  // The format `json`, which can also be chosen later, has a field `text`. Discord takes that only
  // at its endpoint for Slack.
  url.pathname = url.pathname.replace(/(\/webhooks\/\d+\/[\w-]+)\/?$/, '$1/slack');
  return { ...request, format, webhook: url.href };
}

function formatFor({ hostname, pathname, searchParams }: URL): NotifySettings['format'] | null {
  const service = webhookServiceOf({ hostname });
  if (service === 'telegram') {
    if (/\/sendMessage$/i.test(pathname) && searchParams.has('chat_id')) return 'chat';
    throw new InvalidInputError(
      "Telegram's URL has to name the chat: end it with /sendMessage?chat_id=ID",
    );
  }
  if (service === 'discord' || service === 'google-chat') return 'chat';
  if (service === 'slack') return 'json';
  return service === 'ntfy' ? 'text' : null;
}
