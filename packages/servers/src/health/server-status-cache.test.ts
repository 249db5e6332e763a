import type { ServerSurvey } from '@muster/core/recovery/servers';
import { seenServer, silentMember } from '../../../core/src/testing/servers.ts';
import { VirtualClock } from '../../../core/src/testing/virtual-clock.ts';
import { ServerStatusCache } from './server-status-cache.ts';

const well = { servers: [seenServer(1), seenServer(2)] };
const ill = { servers: [seenServer(1), seenServer(2, silentMember)] };
let clock: VirtualClock;
let next: ServerSurvey | Error;
let looks: number;

/** A survey with a silent member takes 2 s. */
function open(isManaged = true): ServerStatusCache {
  clock = new VirtualClock();
  looks = 0;
  const survey = async (): Promise<ServerSurvey> => {
    const found = next;
    looks += 1;
    if (found === ill) await clock.sleep(2000, new AbortController().signal);
    if (found instanceof Error) throw found;
    return found;
  };
  return new ServerStatusCache({ survey, isManaged, clock });
}

async function within<T>(ms: number, asked: Promise<T>): Promise<T | 'waits'> {
  await clock.advance(ms);
  return Promise.race([asked, Promise.resolve('waits' as const)]);
}

test('a silent server delays only the first caller, and is up as soon as it is back', async () => {
  const watch = open();
  next = ill;
  expect(await within(2000, watch.recent(5000))).toBe(ill);
  expect(await within(200, watch.recent(5000))).toBe(ill);
  expect(await within(0, watch.recent(5000))).toBe(ill);
  await clock.advance(2000);
  next = well;
  expect(await within(0, watch.recent(5000))).toBe(well);
  expect(await within(0, watch.recent(5000))).toBe(well);
  expect(looks).toBe(3);
});

test('an old survey does not stand for one that fails or is late', async () => {
  const watch = open();
  next = well;
  await watch.look();
  await clock.advance(21_000);
  next = new Error('refused');
  expect(await within(0, watch.recent(5000))).toBeNull();
  next = ill;
  expect(await within(200, watch.recent(200))).toBeNull();
});

test("an operator's etcd is asked only on request", async () => {
  const watch = open(false);
  next = well;
  expect([await watch.recent(5000), looks, await watch.look()]).toEqual([null, 0, well]);
});
