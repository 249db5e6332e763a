import { adaptToChat } from './chat-requests.ts';

const text = 'Began: mail@everyone has failed\n  musterctl journal a__b__c <dump && echo *';
const block = (content: string): string => `\`\`\`\n${content}\n\`\`\``;
const escaped = text.replace('<', '&lt;').replace('&&', '&amp;&amp;');

function adapted(url: string, format: 'json' | 'chat', message: object = { text }): object {
  const request = adaptToChat({ url, body: JSON.stringify(message) }, format);
  return { url: request.url, ...JSON.parse(request.body) };
}

test.each([
  ['api/webhooks/1/a/slack', 'api/v10/webhooks/1/a?wait=true'],
  ['api/v6/webhooks/1/a/slack?thread_id=7', 'api/v10/webhooks/1/a?thread_id=7&wait=true'],
])("Discord's %s is called as %s, with mentions forbidden", (stored, called) => {
  expect(adapted(`https://discord.com/${stored}`, 'chat')).toEqual({
    url: `https://discord.com/${called}`,
    content: block(text),
    allowed_mentions: { parse: [] },
  });
});

test('Slack gets an escaped code block, and the other fields', () => {
  const url = 'https://hooks.slack.com/services/T/B/x';
  const expected = { url, open: 1, text: block(escaped), parse: 'none' };
  expect(adapted(url, 'json', { open: 1, text })).toEqual(expected);
});

test('Telegram gets the text marked as code, whatever the URL asks for', () => {
  const url = 'https://api.telegram.org/bot1:a/sendMessage?chat_id=-5';
  const entities = [{ type: 'pre', offset: 0, length: text.length }];
  expect(adapted(`${url}&parse_mode=HTML`, 'chat')).toEqual({ url, text, entities });
});

test.each([
  ['https://prod-1.westus.logic.azure.com/w', 'chat', `<pre>${escaped}</pre>`],
  ['https://a.environment.api.powerplatform.com/w', 'chat', `<pre>${escaped}</pre>`],
  ['https://chat.googleapis.com/v1/spaces/a', 'chat', block(text)],
  ['https://hooks.slack.com/triggers/T/1/x', 'json', text],
  ['https://example.com/hook', 'json', text],
] as const)('%s gets the format %s with a text that can be copied', (url, format, expected) => {
  expect(adapted(url, format)).toEqual({ url, text: expected });
});

test('a text can neither end its code block nor mention anybody', () => {
  const url = 'https://chat.googleapis.com/v1/spaces/a';
  expect(adapted(url, 'chat', { text: 'a ```` <users/all> <https://a.example|b>' })).toEqual({
    url,
    text: block("a '''' < users/all> < https://a.example|b>"),
  });
});
