import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import { waitForUnitsAtShutdown } from './machine-shutdown.ts';

const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
const text = '[Service]\nExecStart=/bin/sleep infinity\n';

/** Returns a machine with two units of muster and one of the host. `seen` records the calls. */
async function setUp() {
  const clock = new VirtualClock();
  const systemd = new FakeSystemd(clock);
  systemd.addHostUnit('host.service', 'fragment');
  for (const name of ['a.service', 'b.service']) {
    await systemd.writeFile(name, { hash: 'h', text });
    await systemd.start(name);
  }
  await clock.advance(0);
  const seen = { end: null as string | null, waited: [] as string[] };
  const begin = () => {
    const onWait = (units: readonly string[]) => void seen.waited.push(units.join(' '));
    void waitForUnitsAtShutdown({ systemd, clock, log, onWait }).then((end) => (seen.end = end));
  };
  return { clock, systemd, seen, begin };
}

test('a machine that does not shut down waits for nothing', async () => {
  const { clock, seen, begin } = await setUp();
  begin();
  await clock.advance(0);
  expect(seen).toEqual({ end: 'cancelled', waited: [] });
});

test('it waits for the last unit of muster, however long that takes', async () => {
  const { clock, systemd, seen, begin } = await setUp();
  systemd.script('b.service', { stopMs: 600_000 });
  systemd.shutdown();
  begin();
  await clock.advance(599_000);
  expect(seen.end).toBeNull();
  expect(seen.waited.at(-1)).toBe('b.service');
  await clock.advance(1_200);
  expect(seen.end).toBe('ended');
});

test('a unit that the shutdown leaves running is stopped', async () => {
  const { clock, systemd, seen, begin } = await setUp();
  systemd.shutdown();
  await clock.advance(0);
  await systemd.startByHost('a.service');
  begin();
  await clock.advance(400);
  expect(seen).toEqual({ end: 'ended', waited: ['a.service'] });
});

test('a shutdown that is cancelled ends the wait', async () => {
  const { clock, systemd, seen, begin } = await setUp();
  systemd.script('a.service', { stopMs: 60_000 });
  systemd.shutdown();
  begin();
  await clock.advance(1_000);
  expect(seen.end).toBeNull();
  systemd.cancelShutdown();
  await clock.advance(200);
  expect(seen.end).toBe('cancelled');
});

test('the wait ends if systemd does not answer', async () => {
  const { clock, systemd, seen, begin } = await setUp();
  systemd.script('a.service', { stopMs: 60_000 });
  systemd.shutdown();
  begin();
  await clock.advance(1_000);
  systemd.outage(true);
  await clock.advance(14_000);
  expect(seen.end).toBeNull();
  await clock.advance(2_000);
  expect(seen.end).toBe('unknown');
});

test('a refused stop does not keep other units running', async () => {
  const { clock, systemd, seen, begin } = await setUp();
  systemd.shutdown();
  await clock.advance(0);
  for (const name of ['a.service', 'b.service']) await systemd.startByHost(name);
  systemd.addHostUnit('a.service', 'mask');
  begin();
  await clock.advance(1_000);
  expect(seen.waited.at(-1)).toBe('a.service');
});
