import { Turns } from './turns.ts';

test('machines work in the order in which they asked, also after a pause', async () => {
  const turns = new Turns();
  const steps: string[] = [];
  const work = async (name: string): Promise<void> => {
    await turns.next();
    steps.push(`${name} begins`);
    await Promise.resolve();
    steps.push(`${name} ends`);
  };
  await Promise.all([work('a'), work('b')]);
  await work('c');
  expect(steps).toEqual(['a begins', 'a ends', 'b begins', 'b ends', 'c begins', 'c ends']);
});

test('a timer does not wait for all machines that have work', async () => {
  const turns = new Turns();
  let isDue = false;
  const seen: boolean[] = [];
  const work = async (): Promise<void> => {
    await turns.next();
    if (seen.length === 0) setTimeout(() => (isDue = true), 1);
    seen.push(isDue);
    // This blocks the thread for 10 ms, as a long pass does.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  };
  await Promise.all(Array.from({ length: 6 }, work));
  expect(seen.at(-1)).toBe(true);
});
