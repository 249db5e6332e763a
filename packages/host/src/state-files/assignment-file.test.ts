import { mkdtemp, readFile, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Assignment } from '@muster/core/model/assignment';
import type { Log } from '@muster/core/runtime/log';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { AssignmentFile } from './assignment-file.ts';
import type { AssignmentFileOwner } from './assignment-file.ts';
import { DuplicateIdMarkerFile } from './duplicate-machine-file.ts';

let directory: string;
let said: string[];
const say = (_fields: object, message: string): void => void said.push(message);
const log: Log = { debug: say, info: say, warn: say, error: say };
const knownStore = new MemoryIdentityStore();

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'muster-assignments-'));
  said = [];
  knownStore.known = { clusterId: 'c0ffee', revision: 42 };
});
afterEach(() => rm(directory, { recursive: true }));

const home: AssignmentFileOwner = {
  machine: 'm1',
  prefix: '/muster',
  endpoints: ['http://a:2379', 'http://b:2379'],
};
const assignment: Assignment = {
  unit: 'web@1.service',
  machine: 'm1',
  hash: 'a'.repeat(40),
  desiredState: 'launched',
  restarts: 2,
  starts: 1,
  incarnation: 7,
  role: 'holder',
  reason: 'least loaded',
  at: 1,
  modRevision: 9,
};
const noted = {
  assignments: [assignment],
  files: new Map([[assignment.hash, '[Service]\nExecStart=/bin/echo ä "\n']]),
};
const open = (changed: Partial<AssignmentFileOwner> = {}): AssignmentFile =>
  new AssignmentFile({ directory, home: { ...home, ...changed }, knownStore, log });

test('the last assignments are loaded, and only their owner can read them', async () => {
  await expect(open().load()).resolves.toBeNull();
  await open().save({ assignments: [], files: new Map() });
  await open().save(noted);
  await expect(open().load()).resolves.toEqual(noted);
  await expect(readdir(directory)).resolves.toEqual(['assignments.json']);
  expect((await stat(join(directory, 'assignments.json'))).mode & 0o777).toBe(0o600);
  expect(said).toEqual([]);
});

test.each<[string, Partial<AssignmentFileOwner>, string | null]>([
  ['another machine-id', { machine: 'm2' }, 'c0ffee'],
  ['another prefix', { prefix: '/green' }, 'c0ffee'],
  ['other endpoints', { endpoints: ['http://a:2379', 'http://c:2379'] }, 'c0ffee'],
  ['another cluster', {}, 'cafe'],
  ['a store that an operator is yet to accept', {}, null],
])('%s: the file is ignored, which is logged', async (_, changed, clusterId) => {
  await open().save(noted);
  knownStore.known = clusterId === null ? null : { clusterId, revision: 42 };
  await expect(open(changed).load()).resolves.toBeNull();
  expect(said).toEqual(['the stored assignments belong to another cluster and are ignored']);
});

test('the order of the endpoints does not matter', async () => {
  await open().save(noted);
  await expect(open({ endpoints: home.endpoints.toReversed() }).load()).resolves.toEqual(noted);
});

test.each<[string, (text: string) => string]>([
  ['empty', () => ''],
  ['cut off', (text) => text.slice(0, -20)],
  ['zeros, as after a power cut', (text) => '\0'.repeat(text.length)],
  ['a digit changed', (text) => text.replace('"modRevision":9', '"modRevision":8')],
  ['a text changed', (text) => text.replace('/bin/echo', '/bin/exho')],
  ['of another format', (text) => text.replace('"format":1', '"format":2')],
])('%s: the file is ignored, which is logged', async (_, damage) => {
  await open().save(noted);
  const path = join(directory, 'assignments.json');
  const text = await readFile(path, 'utf8');
  expect(damage(text)).not.toBe(text);
  await writeFile(path, damage(text));
  await expect(open().load()).resolves.toBeNull();
  expect(said).toEqual(['the stored assignments are ignored']);
});

describe('the record of a refusal', () => {
  test('lasts until the next boot', async () => {
    await expect(new DuplicateIdMarkerFile(directory, log).load('b1')).resolves.toBeNull();
    await new DuplicateIdMarkerFile(directory, log).save('b1');
    await expect(new DuplicateIdMarkerFile(directory, log).load('b1')).resolves.toBe('b1');
  });

  test('counts even if it is damaged', async () => {
    await writeFile(join(directory, 'refused.json'), '');
    await expect(new DuplicateIdMarkerFile(directory, log).load('b1')).resolves.toBe('b1');
  });

  test('is missing if it cannot be written, which is logged', async () => {
    await new DuplicateIdMarkerFile(join(directory, 'missing'), log).save('b1');
    expect(said).toEqual(['could not record that this machine was refused']);
  });
});

test('a file with a unit that has bundles gets a format that older versions ignore', async () => {
  const withBundles = { ...noted, assignments: [{ ...assignment, hasTrees: true as const }] };
  await open().save(withBundles);
  expect(await readFile(join(directory, 'assignments.json'), 'utf8')).toContain('"format":3');
  expect(await open().load()).toEqual(withBundles);
});
