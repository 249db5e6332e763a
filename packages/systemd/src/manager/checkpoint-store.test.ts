import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryCheckpointStore } from '../fake/memory-checkpoint-store.ts';
import {
  bootId,
  describeCheckpointStoreContract,
  checkpoint,
} from '../contract/checkpoint-store.contract.ts';
import { FileCheckpointStore, checkpointFileName } from './checkpoint-store.ts';
import { memoryLog } from '../testing/fixture.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-notes-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const open = (log = memoryLog()) =>
  new FileCheckpointStore({ directory: join(root, 'units'), bootId, log });

describeCheckpointStoreContract('checkpoints in memory', () => new MemoryCheckpointStore(bootId));
describeCheckpointStoreContract('checkpoints in files', () => open());

test('checkpoints survive musterd', async () => {
  await open().save(checkpoint('a.service'));
  expect((await open().load()).get('a.service')).toEqual(checkpoint('a.service'));
});

test('file names fit in 255 bytes and are never hidden', () => {
  const longest = checkpointFileName(`${'ä'.repeat(123)}.service`);
  expect(Buffer.byteLength(longest)).toBeLessThanOrEqual(255);
  expect(checkpointFileName('../../etc/passwd')).toMatch(/^[^./]/);
  expect(checkpointFileName('a/b.service')).not.toContain('/');
});

test.each([
  ['cut off', '{"unit":"a.serv', 'is not JSON'],
  ['another thing', '{"a":1}', 'unit must be a text, is missing'],
  ['null', 'null', 'it is not an object'],
  ['with a wrong number', JSON.stringify(checkpoint('a.service', { answers: -1 })), 'answers'],
  ['with a wrong count', JSON.stringify(checkpoint('a.service', { starts: 0.5 })), 'starts'],
  [
    'with an unknown state',
    JSON.stringify({ ...checkpoint('a.service'), desiredState: 'x' }),
    'desired',
  ],
])(
  'a checkpoint that is %s is reported and left out, and the others are loaded',
  async (_, text, problem) => {
    const log = memoryLog();
    const store = open(log);
    await store.save(checkpoint('b.service'));
    writeFileSync(join(root, 'units', 'a.service.json'), text);
    expect([...(await store.load()).keys()]).toEqual(['b.service']);
    expect(log.lines).toMatchObject([
      { level: 'warn', fields: { problem: expect.stringContaining(problem) } },
    ]);
  },
);

test('temporary files of a crash are removed', async () => {
  const store = open();
  await store.save(checkpoint('a.service'));
  writeFileSync(join(root, 'units', '.tmp-1-1'), 'half');
  await store.load();
  expect(readdirSync(join(root, 'units'))).toEqual(['a.service.json']);
});

test('each file is plain JSON, whichever lengths follow each other', async () => {
  const store = open();
  for (const length of [0, 100, 1, 600, 2, 3, 600]) {
    const saved = checkpoint('a.service', {
      jobResult: 'ä'.repeat(length % 3) + 'x'.repeat(length),
    });
    await store.save(saved);
    await store.save(checkpoint('a.service'));
    expect((await open().load()).get('a.service')).toEqual(checkpoint('a.service'));
    await store.save(saved);
    expect(JSON.parse(readFileSync(join(root, 'units', 'a.service.json'), 'utf8'))).toEqual(saved);
  }
});

test('a file that somebody has removed is written again', async () => {
  const store = open();
  await store.save(checkpoint('a.service'));
  rmSync(join(root, 'units', 'a.service.json'));
  await store.save(checkpoint('a.service', { jobResult: 'done' }));
  expect((await open().load()).get('a.service')?.jobResult).toBe('done');
});
