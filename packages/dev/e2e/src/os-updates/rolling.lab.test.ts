// lab: 150 s
import { stageUpdate } from '@muster/lab/fixtures/fake-os';
import { ports, rackOf, services, turnOn } from '@muster/lab/fixtures/five-machines';
import { isOut, UpdateLab } from '@muster/lab/fixtures/update-lab';
import { Lab, longLease } from '@muster/lab/lab';

const lab = new Lab();
afterAll(() => lab.down(), 60_000);

test('five machines in three zones boot once each, and no service misses a poll', async () => {
  const site = await UpdateLab.up(lab, 5, longLease);
  await site.onAll((machine) => stageUpdate(lab, machine, '2.0', 'flatcar'));
  await site.cluster.launch(services);
  await site.musterctl(...turnOn, `window=${(new Date().getUTCHours() + 12) % 24}:00/1h`);
  await site.until('all to wait for the window', (rows) =>
    rows.every(({ nextVersion, why }) => nextVersion === '2.0' && why?.includes('window') === true),
  );
  expect(await site.downtimes()).toEqual([]);

  const poller = await site.poll(ports);
  await site.musterctl(...turnOn, `window=${new Date().getUTCHours()}:00/2h`);
  const outTogether: number[][] = [];
  const updating = site.until(
    'the update',
    (rows) => {
      outTogether.push(
        rows.filter(isOut).map(({ machine }) => site.cluster.numbers.get(machine) ?? 0),
      );
      return site.haveVersion(rows, '2.0');
    },
    180_000,
  );
  await Promise.allSettled([updating]);
  const polled = await poller.stop();
  await updating;

  for (const [port, { polls, misses }] of polled) {
    expect({ port, misses }).toEqual({ port, misses: [] });
    expect(polls).toBeGreaterThan(50);
  }
  const downtimes = await site.downtimes();
  expect(downtimes.map(({ machine }) => machine)).toEqual(site.all);
  for (const { from: at } of downtimes) {
    outTogether.push(
      downtimes.filter(({ from, to }) => from <= at && at < to).map(({ machine }) => machine),
    );
  }
  expect(Math.max(...outTogether.map(({ length }) => length))).toBe(2);
  expect(outTogether.filter((out) => new Set(out.map(rackOf)).size > 1)).toEqual([]);
}, 300_000);
