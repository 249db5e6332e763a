import type { AlertState, NotifySettings } from '@muster/core';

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
    .map(({ state, title }) => `${state === 'began' ? 'Began' : 'Ended'}: ${title}`)
    .filter((line) => (length += line.length + 1) <= maxTextLength);
  const more = dropped + unsent.length - lines.length;
  return [...lines, ...(more > 0 ? [`And ${more} more: see musterctl status`] : [])].join('\n');
}
