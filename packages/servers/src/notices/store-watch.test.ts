import { VirtualClock } from '../../../core/src/testing/virtual-clock.ts';
import { StoreLivenessTracker } from './store-watch.ts';

let clock: VirtualClock;
let watch: StoreLivenessTracker;

beforeEach(() => {
  clock = new VirtualClock();
  watch = new StoreLivenessTracker(clock);
});

async function pass(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second += 1) {
    await clock.advance(1000);
    watch.tick();
  }
}

test('a store is lost only after a silence that is longer than a hiccup', async () => {
  expect(watch.state()).toBe('unsure');
  watch.answered();
  await pass(4);
  expect(watch.state()).toBe('works');
  await pass(10);
  expect(watch.state()).toBe('unsure');
  await pass(1);
  expect(watch.state()).toBe('lost');
  watch.answered();
  expect(watch.state()).toBe('works');
});

test('a process that was stopped does not take its store for lost', async () => {
  watch.answered();
  await clock.advance(3_600_000);
  expect([watch.state(), watch.mustAsk()]).toEqual(['unsure', true]);
});

test('a server has to ask at first and after a minute, also if the store answers again', async () => {
  watch.answered();
  expect(watch.mustAsk()).toBe(true);
  watch.asked();
  await pass(59);
  watch.answered();
  expect(watch.mustAsk()).toBe(false);
  await pass(60);
  watch.answered();
  expect(watch.mustAsk()).toBe(true);
});
