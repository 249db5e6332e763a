import type { Clock } from '@muster/core/runtime/clock';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';
import { createLog } from '../../../telemetry/src/log.ts';
import { watchSystemChanges } from './facts-watch.ts';
import { advertisedApiUrl } from '../../../host/src/machine/advertised-url.ts';

/** The properties of the machine at one check. */
interface Check {
  /** The address of the default route; an Error if it cannot be read. */
  readonly address: string | null | Error;
  readonly hostname?: string;
  /** Other addresses of its network interfaces. */
  readonly others?: readonly string[];
}

interface Watched {
  readonly published: readonly (readonly [string | null, string, string | null])[];
  /** The pauses between the checks in ms. */
  readonly pauses: readonly number[];
}

/** Runs the watch with these checks. The first one is the state in which the machine starts. */
async function watch([first, ...checks]: readonly [Check, ...Check[]]): Promise<Watched> {
  const over = new AbortController();
  const published: [string | null, string, string | null][] = [];
  const pauses: number[] = [];
  let now = first;
  const clock: Clock = {
    now: () => 0,
    monotonic: () => 0,
    sleep: async (ms) => {
      pauses.push(ms);
      const next = checks.shift();
      if (next === undefined) over.abort();
      else now = next;
    },
  };
  const urlAt = (address: string | null) => advertisedApiUrl(['tcp:0.0.0.0:49153'], address, false);
  const address = first.address instanceof Error ? null : first.address;
  const machine: MachineSelfReport = {
    id: 'a'.repeat(32),
    bootId: 'boot',
    hostname: first.hostname ?? 'box',
    address,
    apiUrl: urlAt(address),
    metadata: {},
    capacity: { cpus: 1, memoryBytes: 1 },
    version: '0',
  };
  const running = { config: { machine: { address: null } }, machine };
  await watchSystemChanges(
    {
      running,
      clock,
      log: createLog('error'),
      urlAt,
      publish: async ({ address: changed, hostname, apiUrl }: MachineSelfReport) => {
        published.push([changed, hostname, apiUrl]);
      },
      sources: {
        hostname: () => now.hostname ?? 'box',
        address: async () => {
          if (now.address instanceof Error) throw now.address;
          return now.address;
        },
        hasAddress: (wanted) => now.others?.includes(wanted) === true,
      },
    },
    over.signal,
  );
  return { published, pauses };
}

test('an address that appears later is published, with the URL for other machines', async () => {
  const late = [{ address: null }, { address: null }, { address: '10.0.0.3' }] as const;
  const { published, pauses } = await watch([...late, { address: '10.0.0.3' }]);
  expect(published).toEqual([['10.0.0.3', 'box', 'http://10.0.0.3:49153']]);
  // The interval is shorter while there is no address.
  expect(pauses).toEqual([3_000, 3_000, 30_000, 30_000]);
});

test.each<[string, Check, Watched['published']]>([
  ['another address', { address: '10.0.0.4' }, [['10.0.0.4', 'box', 'http://10.0.0.4:49153']]],
  [
    'another name',
    { address: '10.0.0.3', hostname: 'new' },
    [['10.0.0.3', 'new', 'http://10.0.0.3:49153']],
  ],
  ['the same', { address: '10.0.0.3' }, []],
  ['no default route, but its address', { address: null, others: ['10.0.0.3'] }, []],
  ['no network at all', { address: null }, [[null, 'box', null]]],
  ['an answer that cannot be read', { address: new Error('EIO') }, []],
])('after %s it publishes the change once', async (_, check, expected) => {
  const { published } = await watch([{ address: '10.0.0.3' }, check, check]);
  expect(published).toEqual(expected);
});
