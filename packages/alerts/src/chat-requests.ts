/* Chats read names and commands as mentions, markup and links, so each gets the text as code. */

import { webhookServiceOf } from '@muster/core/model/notify';
import type { NotifySettings } from '@muster/core/model/notify';

export interface WebhookRequest {
  readonly url: string;
  readonly body: string;
}

/** Adapts a formatted message to the chat behind its URL. Other receivers get it unchanged. */
export function adaptToChat(
  request: WebhookRequest,
  format: NotifySettings['format'],
): WebhookRequest {
  if (format === 'text') return request;
  const url = new URL(request.url);
  const message: { readonly text: string } = JSON.parse(request.body);
  const { text } = message;
  const post = (body: object, target = request.url): WebhookRequest => ({
    url: target,
    body: `${JSON.stringify(body)}\n`,
  });
  const service = webhookServiceOf(url);
  if (service === 'discord') {
    const body = { content: codeBlock(text), allowed_mentions: { parse: [] } };
    return post(body, discordEndpoint(url));
  }
  if (service === 'telegram') {
    // Telegram ignores `entities` if the URL has this parameter.
    url.searchParams.delete('parse_mode');
    return post({ text, entities: [{ type: 'pre', offset: 0, length: text.length }] }, url.href);
  }
  // The other paths of Slack start workflows, which take the fields as plain text.
  if (service === 'slack' && url.pathname.startsWith('/services/'))
    return post({ ...message, text: codeBlock(escapeHtml(text)), parse: 'none' });
  if (format !== 'chat' || service === 'slack') return request;
  if (service === 'teams') return post({ text: `<pre>${escapeHtml(text)}</pre>` });
  // Google Chat has no escape for `<users/all>` or `<URL|text>`. A shell ignores the added space.
  return post({ text: codeBlock(text.replaceAll(/<(?=users\/|\w+:|[!@#])/g, '< ')) });
}

/**
 * The stored URL names Discord's endpoint for Slack's messages, which cannot forbid mentions.
 * Without a version, Discord sends `Retry-After` in milliseconds instead of seconds.
 */
function discordEndpoint(stored: URL): string {
  const url = new URL(stored);
  url.pathname = url.pathname
    .replace(/^\/api(?:\/v\d+)?\//, '/api/v10/')
    .replace(/\/slack\/?$/, '');
  // Otherwise Discord reports success before it has stored the message.
  url.searchParams.set('wait', 'true');
  return url.href;
}

/** Three backticks would end the block, and no chat can escape them there. */
function codeBlock(text: string): string {
  const fence = '```';
  return [fence, text.replaceAll(/`{3,}/g, (run) => "'".repeat(run.length)), fence].join('\n');
}

function escapeHtml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}
