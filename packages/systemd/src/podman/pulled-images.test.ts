import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { PulledImages } from './pulled-images.ts';

const dayMs = 24 * 3600_000;
const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** The names of each image, by id. */
let images: Map<string, string[]>;
let inUse: string | undefined;
let files: Map<string, string>;
let cluster: Partial<ClusterSnapshot>;
let silentSince: number | null;
let clock: VirtualClock;
let pulled: PulledImages;
let stop: AbortController;

async function podman(...args: string[]): Promise<string> {
  if (args[1] === 'list') return [...images.keys()].map((id) => `sha256:${id}\n`).join('');
  const reference = args.at(-1) ?? '';
  const [id, names] =
    [...images].find(([each, all]) => each === reference || all.includes(reference)) ?? [];
  if (id === undefined || names === undefined) throw new Error('no such image');
  if (args[1] === 'inspect') return `${args[2]?.includes('.Id') ? id : names.length}\n`;
  if (id === inUse) throw new Error('image is in use');
  const others = names.filter((name) => name !== reference);
  if (others.length > 0) images.set(id, others);
  else images.delete(id);
  return '';
}

function tag(name: string, id: string): void {
  for (const [each, names] of images)
    images.set(
      each,
      names.filter((other) => other !== name),
    );
  images.set(id, [...(images.get(id) ?? []), name]);
}
const pull = (name: string, id: string) => pulled.track(name, async () => tag(name, id));
async function leftAfter(ms: number): Promise<string[]> {
  await clock.advance(ms);
  return [...images.keys()];
}

beforeEach(() => {
  [images, files, cluster, silentSince, inUse] = [new Map(), new Map(), {}, null, undefined];
  [clock, stop] = [new VirtualClock(), new AbortController()];
  let saved: ReadonlyMap<string, number> = new Map();
  const empty = { units: new Map(), projectRevisions: new Map(), corrupt: [], restore: null };
  const view = {
    snapshot: () => ({ ...empty, files, ...cluster }) as ClusterSnapshot,
    silentSince: () => silentSince,
    close: async () => undefined,
  };
  const store = {
    load: async () => saved,
    save: async (all: typeof saved) => void (saved = all),
  };
  pulled = new PulledImages({ store, openView: async () => view, clock, log }, podman);
  void pulled.run(stop.signal);
});
afterEach(() => stop.abort());

test('a pulled image goes a day after its last mention, once no container uses it', async () => {
  await pull('r.test/web:1', 'id-a');
  files.set('h', 'Image=r.test/web:1\n');
  expect(await leftAfter(3 * dayMs)).toEqual(['id-a']);
  files.set('h', 'Image=r.test/web:16\nImage=r.test/myweb:1\n');
  expect(await leftAfter(0.9 * dayMs)).toEqual(['id-a']);
  inUse = 'id-a';
  expect(await leftAfter(dayMs)).toEqual(['id-a']);
  inUse = undefined;
  expect(await leftAfter(dayMs)).toEqual([]);
});

test('with a clock that is not trusted, an image goes only for its room', async () => {
  await pull('r.test/web:1', 'id-a');
  await leftAfter(dayMs / 2);
  clock.isTrusted = () => false;
  expect(await leftAfter(2 * dayMs)).toEqual(['id-a']);
  await pulled.removeUnusedNow();
  expect([...images.keys()]).toEqual([]);
});

test('an unused image gives way at once, but not while etcd is silent', async () => {
  await pull('r.test/web:1', 'id-a');
  await pull('r.test/web:2', 'id-b');
  files.set('h', 'Image=r.test/web:2\n');
  silentSince = 1;
  await pulled.removeUnusedNow();
  expect([...images.keys()]).toEqual(['id-a', 'id-b']);
  silentSince = null;
  await pulled.removeUnusedNow();
  expect([...images.keys()]).toEqual(['id-b']);
});

test("images that were there before, or have got someone else's name, stay", async () => {
  tag('r.test/own:1', 'id-a');
  await pull('r.test/own:1', 'id-a');
  await pull('r.test/web:1', 'id-b');
  tag('localhost/mine', 'id-b');
  await pull('r.test/web:2', 'id-c');
  tag('r.test/web:2', 'id-d');
  expect(await leftAfter(2 * dayMs)).toEqual(['id-a', 'id-b', 'id-d']);
});

test('an image whose tag has moved on goes', async () => {
  files.set('h', 'Image=r.test/web:1\n');
  await pull('r.test/web:1', 'id-a');
  await pull('r.test/web:1', 'id-b');
  expect(await leftAfter(2 * dayMs)).toEqual(['id-b']);
});

test.each([
  ['r.test/web:latest', 'Image=r.test/web'],
  ['r.test/web', 'Image=web:latest'],
  ['r.test/web:1', 'ExecStart=podman run web:1 true'],
  ['r.test/web:7', 'Image=r.test/web:%i'],
  ['r.test/web@sha256:ab', 'Image=r.test/web@sha256:ab'],
])('%s stays for a kept revision with %s', async (name, line) => {
  files.set('h', `[Container]\n${line}\n`);
  const revision = { units: new Map([['web@7.service', { hash: 'h' }]]) };
  cluster = { projectRevisions: new Map([['shop', new Map([[1, revision as never]])]]) };
  await pull(name, 'id-a');
  expect(await leftAfter(2 * dayMs)).toEqual(['id-a']);
});

test('nothing goes while etcd is silent, or a record cannot be read', async () => {
  await pull('r.test/web:1', 'id-a');
  silentSince = 1;
  expect(await leftAfter(2 * dayMs)).toEqual(['id-a']);
  [silentSince, cluster] = [null, { corrupt: [{ key: 'k', problem: 'p' } as never] }];
  expect(await leftAfter(2 * dayMs)).toEqual(['id-a']);
  cluster = {};
  expect(await leftAfter(2 * dayMs)).toEqual([]);
});
