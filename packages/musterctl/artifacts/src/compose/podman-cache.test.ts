import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { flagsForPodman } from './podman-cache.ts';

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'muster-cache-'))));
afterEach(() => rmSync(folder, { recursive: true }));

const put = (files: Record<string, string>): void => writeFiles(join(folder, 'app'), files);

async function dockerfile(...more: string[]): Promise<string> {
  const build = { context: join(folder, 'app'), flags: ['--file=./docker/File', ...more] };
  const [file = '', ...others] = await flagsForPodman(build, folder);
  expect(others).toEqual(more);
  return file.replace('--file=', '');
}
const text = async (...more: string[]) => readFileSync(await dockerfile(...more), 'utf8');

test('a Dockerfile that podman caches correctly is used as it is', async () => {
  put({ 'docker/File': 'FROM a\nCOPY --link . .\nRUN make\n' });
  expect(await dockerfile()).toBe('./docker/File');
});

test('a mount changes its step with its own files, and with what a link leads to', async () => {
  put({ 'docker/File': 'FROM a\nRUN --mount=source=src,target=/s make\n', 'src/a': '1', b: '1' });
  const first = await text();
  put({ b: '2' });
  expect(await text()).toBe(first);
  put({ 'src/a': '2' });
  expect(await text()).not.toBe(first);

  symlinkSync('../b', join(folder, 'app/src/link'));
  const linked = await text();
  put({ b: '3' });
  expect(await text()).not.toBe(linked);
});

test('the value of an argument changes its step', async () => {
  put({ 'docker/File': 'FROM a\nARG V\nENV V=$V\n' });
  expect(await text('--build-arg=V=1')).toBe(await text('--build-arg=V=1'));
  expect(await text('--build-arg=V=1')).not.toBe(await text('--build-arg=V=2'));
});

test('the mount of a stage changes its step only with the context', async () => {
  put({
    'docker/File': 'FROM a AS one\nCOPY b .\nFROM a\nRUN --mount=from=one,target=/s make\n',
    b: '1',
  });
  const first = await text();
  expect(await text()).toBe(first);
  put({ b: '2' });
  expect(await text()).not.toBe(first);
});

test("the copy keeps the Dockerfile's syntax and its own ignore file", async () => {
  const original = '# syntax=x\nFROM a\nARG V\nCOPY --link . .\n';
  put({ 'docker/File': original, 'docker/File.dockerignore': '.env\n' });
  expect((await text()).replace(/^ARG MUSTER_.*\n/m, '')).toBe(original);
  expect(readFileSync(`${await dockerfile()}.dockerignore`, 'utf8')).toBe('.env\n');
});
