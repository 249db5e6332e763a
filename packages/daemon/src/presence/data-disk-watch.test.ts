import { tmpdir } from 'node:os';
import type { LowDataDisk } from '@muster/core/model/machine';
import { watchDataDisks } from './data-disk-watch.ts';

type Options = Parameters<typeof watchDataDisks>[0];
type Usage = Awaited<ReturnType<NonNullable<Options['measure']>>>;

const ignore = (): void => undefined;
const roomy = {
  device: 1,
  bsize: 2 ** 20,
  blocks: 1000,
  bfree: 500,
  bavail: 450,
  files: 100,
  ffree: 50,
};
const full = { ...roomy, bfree: 100, bavail: 50 };

/** Makes one check for each entry of `rounds`, and returns the changes that were reported. */
async function changes(
  data: Record<string, string[]>,
  ...rounds: (Record<string, Usage> | null)[]
): Promise<(readonly LowDataDisk[] | undefined)[]> {
  const stop = new AbortController();
  const reported: (readonly LowDataDisk[] | undefined)[] = [];
  const sleep = async (): Promise<void> => {
    rounds.shift();
    if (rounds.length === 0) stop.abort();
  };
  const measure = async (path: string) => rounds[0]?.[path] ?? Promise.reject(new Error('ENOENT'));
  await watchDataDisks(
    {
      unitData: () => new Map(Object.entries(data)),
      onChange: (disks) => reported.push(disks),
      ...(rounds[0] !== null && { measure }),
      clock: { now: () => 0, monotonic: () => 0, sleep },
      log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
    },
    stop.signal,
  );
  return reported;
}

test('a file system is reported once with all its units, until it has room again', async () => {
  const volume = '/var/lib/containers/storage/volumes/v/_data';
  const data = { b: ['v'], a: ['/a', '/missing'], c: ['/c'] };
  const low = { '/a': full, [volume]: full, '/c': { ...roomy, device: 2 } };
  expect(await changes(data, { '/a': roomy }, low, low, { '/a': roomy })).toEqual([
    [{ path: '/a', lacks: 'space', units: ['a', 'b'] }],
    undefined,
  ]);
});

test.each([
  ['few inodes', { ffree: 3 }, 'inodes'],
  ['no free block', { bfree: 0, bavail: 0 }, 'space'],
  ['1% of a terabyte', { blocks: 1e6, bfree: 1e4, bavail: 1e4 }, undefined],
  ['no counters', { blocks: 0, bfree: 0, bavail: 0, files: 0, ffree: 0 }, undefined],
])('a file system with %s', async (_, usage, lacks) => {
  const [disks] = await changes({ a: ['/a'] }, { '/a': { ...roomy, ...usage } });
  expect(disks?.[0]?.lacks).toBe(lacks);
});

test('real paths that are missing or have no blocks are not reported', async () => {
  expect(await changes({ a: ['/proc', `${tmpdir()}/no/such/path`] }, null)).toEqual([]);
});
