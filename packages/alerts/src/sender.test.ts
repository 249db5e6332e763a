import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { AlertSettingsRegistry } from '@muster/core/interfaces/unit-registry';
import type { AlertState } from '@muster/core/model/notify';
import { applyDeliveryResult, emptyAlertState } from './plan-changes.ts';
import type { DeliveryResult } from './plan-changes.ts';
import { createAlertSender, formatAlertBody } from './sender.ts';

const unsent = Array.from({ length: 40 }, (_, i) => {
  const about = { key: `unit/${i}`, code: 'unit-failed', title: `worker-${i} has failed` };
  return { ...about, id: `1.${i}`, state: 'began' as const, why: '', at: 0 };
});

type Respond = (body: string) => readonly [status: number, headers?: Record<string, string>];

async function sendTo(
  respond: Respond,
  record: AlertState,
  format = 'text',
): Promise<DeliveryResult> {
  const server = createServer((request, response) => {
    void text(request).then((body) => response.writeHead(...respond(body)).end());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const webhook = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const stored = { settings: { unit: null, format }, urls: { webhook } };
  const sender = createAlertSender({
    registry: { read: async () => stored } as unknown as AlertSettingsRegistry,
    clusterName: async () => 'shop',
    runUnit: () => Promise.reject(new Error('no unit is set')),
  });
  return sender.send(record, new AbortController().signal).finally(() => server.close());
}

test.each([400, 413])(
  'nothing is lost or repeated if a large message gets a %i',
  async (status) => {
    const lines: string[] = [];
    const respond: Respond = (body) => {
      if (body.length > 300) return [status];
      lines.push(...(body.match(/^Began.*/gm) ?? []));
      return [200];
    };
    let record: AlertState = { ...emptyAlertState, unsent, dropped: 0 };
    while (record.unsent.length > 0) {
      const result = await sendTo(respond, record);
      expect(result.failure).toBeNull();
      record = applyDeliveryResult(record, result, 0);
    }
    expect(lines).toEqual(unsent.map(({ title }) => `Began: ${title}`));
  },
);

test.each([
  [400, {}, 0],
  [429, { 'retry-after': '90' }, 90_000],
  [429, { 'retry-after': '0.5' }, 500],
  [429, { 'retry-after': 'Fri, 01 Jan 2100 00:00:00 GMT' }, 3600_000],
  [429, { 'retry-after': 'soon' }, 0],
])(
  'a refusal with status %i and the headers %j is reported, and asks for a pause of %i ms',
  async (status, headers, retryAfterMs) => {
    expect(await sendTo(() => [status, headers], { ...emptyAlertState, unsent })).toMatchObject({
      failure: `the webhook has answered with status ${status}`,
      retryAfterMs,
    });
  },
);

test.each(['chat', 'json'] as const)(
  'a burst as %s fits Discord, and hides no machine',
  (format) => {
    const burst = Array.from({ length: 3 }, () => structuredClone(unsent)).flat();
    const about = { key: 'machine/1', code: 'machine-absent', title: 'node-1 is down' };
    const machine = { ...about, id: '2.1', state: 'began' as const, why: '', at: 0 };
    const record = { ...emptyAlertState, unsent: [...burst, { ...machine, remedy: 'Start it.' }] };
    const message: string = JSON.parse(formatAlertBody('c'.repeat(36), record, format)).text;
    expect(message.length).toBeLessThanOrEqual(2000);
    expect(message).toMatch(
      /has failed\nBegan: node-1 is down\n  Start it\.\nAnd \d+ more: see musterctl status$/,
    );
  },
);

test('a chat gets the message as a code block', async () => {
  const bodies: string[] = [];
  const respond: Respond = (body) => {
    bodies.push(JSON.parse(body).text);
    return [200];
  };
  await sendTo(respond, emptyAlertState, 'chat');
  expect(bodies).toEqual([expect.stringMatching(/^```\nCluster shop\nTest: .*\n```$/)]);
});

test('the format chat has only a text, which names the cluster', () => {
  const record = { open: [], unsent: [], dropped: 0, modRevision: 1 };
  expect(JSON.parse(formatAlertBody('c1', record, 'chat'))).toEqual({
    text: expect.stringMatching(/^Cluster c1\nTest/),
  });
});
