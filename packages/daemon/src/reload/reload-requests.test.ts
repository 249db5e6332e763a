import { ConfigReloadQueue } from './reload-requests.ts';

/** Returns a reload that lasts until the test ends it. */
function pausedReload() {
  const ends: (() => void)[] = [];
  const reload = (): Promise<void> => new Promise((resolve) => ends.push(resolve));
  const end = async (): Promise<void> => {
    ends.at(-1)?.();
    for (let i = 0; i < 5; i += 1) await Promise.resolve();
  };
  return { reload, end, begun: () => ends.length };
}

test('an early request is served when the daemon is ready', () => {
  const requests = new ConfigReloadQueue();
  const { reload, begun } = pausedReload();
  requests.request();
  requests.request();
  expect(begun()).toBe(0);
  requests.serveWith(reload);
  expect(begun()).toBe(1);
});

test('nothing is reloaded without a request', () => {
  const requests = new ConfigReloadQueue();
  const { reload, begun } = pausedReload();
  requests.serveWith(reload);
  expect(begun()).toBe(0);
});

test('all requests during a reload lead to one more reload', async () => {
  const requests = new ConfigReloadQueue();
  const { reload, end, begun } = pausedReload();
  requests.serveWith(reload);
  for (let i = 0; i < 10; i += 1) requests.request();
  expect(begun()).toBe(1);
  await end();
  expect(begun()).toBe(2);
  await end();
  expect(begun()).toBe(2);
  requests.request();
  expect(begun()).toBe(3);
});

test('end() waits for the current reload and prevents others', async () => {
  const requests = new ConfigReloadQueue();
  const { reload, end, begun } = pausedReload();
  requests.serveWith(reload);
  requests.request();
  requests.request();
  let isOver = false;
  const over = requests.end().then(() => {
    isOver = true;
  });
  for (let i = 0; i < 5; i += 1) await Promise.resolve();
  expect(isOver).toBe(false);
  await end();
  await over;
  requests.request();
  expect(begun()).toBe(1);
});
