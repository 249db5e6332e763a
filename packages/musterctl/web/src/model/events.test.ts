import { createApiClient } from '@muster/client/client';
import { idOf, MadeUpCluster } from '../../../../api/src/testing/made-up-cluster.ts';
import { groupEventsIntoLines, toEventEntry } from './events.ts';
import type { EventEntry } from './events.ts';

test('instances that do the same share a line, and only a lost machine is wrong', async () => {
  const made = await MadeUpCluster.open(3, 0);
  const client = createApiClient({ endpoint: made.endpoint, user: 'kim' });
  const names = ['web@1.service', 'web@2.service'];
  made.addUnit('web@.service', 0);
  for (const name of names) made.addUnit(name, 0);
  await client.writeUnits(names.map((name) => ({ name, restart: true })));
  made.setMachine(1, { awaySince: Date.now(), isShuttingDown: true });
  await made.cutPower(1);
  await made.cutPower(2);
  const entries: EventEntry[] = [];
  for await (const line of client.events({ follow: false }))
    if (line.type === 'event') entries.push(toEventEntry(line.event, Date.now()));
  await made.api.close();
  expect(groupEventsIntoLines(entries, 20).map(({ text }) => text)).toEqual(
    expect.arrayContaining([
      '2 instances of web@.service: submitted, to be launched, by deploy@ci',
      '2 instances of web@.service: placed',
      expect.stringMatching(/^2 instances of web@.service: to be restarted, by kim/),
    ]),
  );
  expect(entries.filter(({ kind }) => kind === 'wrong').map(({ text }) => text)).toEqual([
    `machine ${idOf(2)} is gone: its lease ended`,
  ]);
});
