import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ManagedUnitFiles } from './unit-files.ts';

const refuses = '[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=/bin/true\n';
const sha1 = (text: string): string => createHash('sha1').update(text).digest('hex');
const marked = (text: string): string =>
  `# Written by muster, do not edit: it will be overwritten. sha1=${sha1(text)}\n${text}`;

let own: string;
beforeEach(() => {
  own = join(mkdtempSync(join(tmpdir(), 'muster-manual-')), 'run');
});
afterEach(() => rmSync(join(own, '..'), { recursive: true, force: true }));

const open = (): ManagedUnitFiles => {
  const files = new ManagedUnitFiles(own, '/run/muster');
  files.prepare();
  return files;
};
const onDisk = (): string => readFileSync(join(own, 'a.service'), 'utf8');

test.each([
  ['RefuseManualStop=yes', '[Unit]\nRefuseManualStop=no\n'],
  ['RefuseManualStart=1', '[Unit]\nRefuseManualStart=no\n'],
  ['RefuseManualStop=no', null],
  ['Description=RefuseManualStop=yes', null],
])('%s is overridden by %j', (line, addition) => {
  const text = `[Unit]\n${line}\n[Service]\nExecStart=/bin/true\n`;
  const files = open();
  files.write('a.service', { hash: sha1(text), text }, []);
  expect(onDisk().startsWith(marked(text))).toBe(true);
  expect(onDisk().endsWith(addition ?? text)).toBe(true);
  expect(files.list().get('a.service')).toBe(sha1(text));
  expect(open().list().get('a.service')).toBe(sha1(text));
  expect(files.needsReload).toBe(false);
});

test('the options of a lease-bound unit are overridden too', () => {
  const text = `${refuses}[X-Fleet]\nOnPartition=stop\n`;
  const files = open();
  files.write('a.service', { hash: sha1(text), text }, []);
  expect(onDisk()).toContain('RefuseManualStop=no');
  expect([...files.bound]).toEqual(['a.service']);
  expect(open().list().get('a.service')).toBe(sha1(text));
});

test('a file of an older musterd is corrected at the start, and systemd has to reload', () => {
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, 'a.service'), marked(refuses));
  writeFileSync(join(own, 'foreign.service'), refuses);
  const files = open();
  expect(onDisk()).toContain('RefuseManualStop=no');
  expect([...files.list()]).toEqual([['a.service', sha1(refuses)]]);
  expect(readFileSync(join(own, 'foreign.service'), 'utf8')).toBe(refuses);
  expect(files.needsReload).toBe(true);
  // If musterd ends before the daemon-reload, the next musterd has to do it.
  expect(open().needsReload).toBe(true);
  files.reloadBegins()();
  expect(open().needsReload).toBe(false);
});
