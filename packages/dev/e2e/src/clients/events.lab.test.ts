import { streamEventsWithRetry } from '@muster/client/resume-events';
import { Cluster, sleeper } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import type { EventBody } from '@muster/protocol/schemas/event';

jest.setTimeout(300_000);

/** A client that follows the events during all tests, even if its musterd stops. */
class EventFollower {
  readonly events: EventBody[] = [];
  interruptions = 0;
  readonly #over = new AbortController();
  #reading: Promise<void> = Promise.resolve();

  static async begin(cluster: Cluster): Promise<EventFollower> {
    const follower = new EventFollower();
    const api = await cluster.api(1);
    const options = {
      signal: follower.#over.signal,
      onInterruption: () => void (follower.interruptions += 1),
    };
    const lines = streamEventsWithRetry((query, signal) => api.events(query, signal), {}, options);
    await lines.next();
    follower.#reading = (async () => {
      for await (const line of lines) if (line.type === 'event') follower.events.push(line.event);
    })();
    return follower;
  }

  async end(): Promise<void> {
    this.#over.abort();
    await this.#reading;
  }

  /** Waits until the last event of a unit or machine matches. @returns all its events */
  async until(
    what: { readonly unit: string } | { readonly machine: string },
    last: RegExp,
  ): Promise<readonly EventBody[]> {
    return waitFor(
      `${String(last)} of ${JSON.stringify(what)}`,
      () => {
        const found = this.events.filter((event) =>
          'unit' in what
            ? event.unit === what.unit
            : event.unit === null && event.machine === what.machine,
        );
        const texts = found.map(({ text }) => text);
        return Promise.resolve(
          last.test(texts.at(-1) ?? '')
            ? { done: true, value: found }
            : { done: false, saw: `\n${texts.join('\n')}` },
        );
      },
      30_000,
    );
  }
}

let cluster: Cluster;
let follower: EventFollower;
beforeAll(async () => {
  cluster = await Cluster.up(3);
  follower = await EventFollower.begin(cluster);
});
afterAll(async () => {
  await follower?.end();
  await cluster?.lab.down();
});

const idOf = (machine: number): string => cluster.at(machine).id;
const textsOf = (events: readonly EventBody[]): string[] => events.map(({ text }) => text);

test('a unit is started, fails and is destroyed: the events name user, machine, reason and time', async () => {
  const began = Date.now();
  const id = idOf(2);
  const place = id.slice(0, 8);
  const unit = 'short.service';
  await cluster.launch([sleeper(unit, `MachineID=${id}`)]);
  await follower.until({ unit }, /active \(running\)$/);
  await cluster.lab.sh(2, `kill -9 $(systemctl show -P MainPID ${unit})`);
  await follower.until({ unit }, /failed \(failed\)/);
  await cluster.destroy([unit]);
  const story = await follower.until({ unit }, /no longer there/);
  expect(textsOf(story)).toEqual([
    expect.stringMatching(/^short\.service was submitted, to be launched, by \S+$/),
    `${unit} goes to ${place}: least loaded`,
    `${unit} on ${place}: active (running)`,
    `${unit} on ${place}: failed (failed), was active (running): killed/KILL`,
    expect.stringMatching(/^short\.service was destroyed by \S+$/),
    `${unit} is taken off ${place}: the unit was destroyed`,
    `${unit} on ${place}: no longer there (was failed)`,
  ]);
  const revisions = story.map(({ revision }) => revision);
  expect(revisions).toEqual(revisions.toSorted((a, b) => a - b));
  // The last event has no time: etcd does not store when a key was deleted.
  for (const { time } of story.slice(0, -1)) {
    expect(time).toBeGreaterThanOrEqual(began);
    expect(time).toBeLessThanOrEqual(Date.now());
  }
  const { stdout } = await cluster.lab.musterctl(['events', '-o', 'json', unit], 3);
  const shown = stdout
    .trimEnd()
    .split('\n')
    .map((line): unknown => JSON.parse(line));
  expect(shown).toEqual(story);
});

test('musterd is stopped and started: there are events for both, and a client misses none', async () => {
  const machine = idOf(1);
  await cluster.lab.sh(1, 'systemctl stop musterd');
  const unit = 'meanwhile.service';
  await cluster.launch([sleeper(unit)], 'launched', 2);
  await cluster.lab.sh(1, 'systemctl start musterd');
  await cluster.settled();
  const ofMachine = await follower.until({ machine }, /is back$/);
  expect(textsOf(ofMachine).filter((text) => text.startsWith('musterd'))).toEqual([
    expect.stringMatching(/^musterd on machine \w{8} \(.*\) was stopped, its units run on$/),
    expect.stringMatching(/^musterd on machine \w{8} \(.*\) is back$/),
  ]);
  expect((await follower.until({ unit }, /active \(running\)$/))[0]?.type).toBe('unit-submitted');
  expect(follower.interruptions).toBeGreaterThan(0);
  await cluster.destroy([unit]);
});

test('a power cut: there are events for the machine, for the move of its unit, and for its return [nightly]', async () => {
  const api = await cluster.api();
  for (const machine of [2, 3]) await api.patchMetadata(idOf(machine), { rack: 'r' });
  const unit = 'mover.service';
  await cluster.launch([sleeper(unit, 'MachineMetadata=rack=r')]);
  const [placed] = await cluster.running([unit]);
  if (placed === undefined) throw new Error(`${unit} runs nowhere`);
  const lost = idOf(placed.machine);
  const other = idOf(placed.machine === 2 ? 3 : 2);
  await cluster.lab.kill(placed.machine);
  await follower.until({ unit }, new RegExp(`is taken off ${lost.slice(0, 8)}`));
  await cluster.lab.boot(placed.machine);
  await cluster.settled();
  const story = await follower.until({ unit }, new RegExp(`is taken off ${lost.slice(0, 8)}`));
  const [was, now] = [lost.slice(0, 8), other.slice(0, 8)];
  expect(textsOf(story).slice(3)).toEqual([
    `${unit} on ${was}: not known any more, the machine is gone (was active)`,
    `${unit} on ${was}: now released (was holder): machine is gone`,
    `${unit} goes to ${now}: machine ${lost} is gone`,
    `${unit} on ${now}: active (running)`,
    `${unit} is taken off ${was}: it is up on ${other}`,
  ]);
  const ofMachine = await follower.until({ machine: lost }, / joined$/);
  // If the machine was the leader, there are more events about it.
  const ofItself = ofMachine.filter(({ type }) => !type.startsWith('leader-'));
  expect(textsOf(ofItself).slice(-3)).toEqual([
    expect.stringMatching(`^metadata of machine ${was}: rack=r, by `),
    expect.stringMatching(`^machine ${was} \\(.*\\) is gone: its lease ended$`),
    expect.stringMatching(`^machine ${was} \\(.*\\) joined$`),
  ]);
  await cluster.destroy([unit]);
});
