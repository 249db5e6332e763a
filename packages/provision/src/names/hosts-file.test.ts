import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { HostsFile } from './hosts-file.ts';
import { inPlacePatchesFor, musterLinesIn } from './hosts-text.ts';
import { writeHostsInPlace } from './open-hosts.ts';
import { updateHostsFiles } from './write-names.ts';

const local = '127.0.0.1 localhost\n';
const db = '10.0.0.1 a.machine.muster db.muster';
const web = '10.0.0.2 b.machine.muster web.muster 1.web.muster';

let directory: string;
let path: string;
let file: HostsFile;
beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'muster-hosts-'));
  path = join(directory, 'hosts');
  file = new HostsFile(path);
});
afterEach(async () => {
  await file.release();
  fs.rmSync(directory, { recursive: true });
});

const put = (text: string): void => fs.writeFileSync(path, text, 'latin1');
const read = (): string => fs.readFileSync(path, 'latin1');
const set = (...lines: string[]): Promise<string | null> =>
  updateHostsFiles({ file, run: null }, lines);

test.each([
  ['nothing', ''],
  ['CRLF', '127.0.0.1 localhost\r\n\r\n::1 localhost\r\n'],
  ['CR only', `${db}\r# mine\r127.0.0.1 localhost\r`],
  ['no last newline', `${local}::1 localhost`],
  ['bytes that are not UTF-8', `# J\xfcrgen \xff\x00\x85\n${local}`],
  ['a byte-order mark', `\xef\xbb\xbf${local}`],
  ['similar lines', `# ${db}\n10.0.0.9 db.muster db\n10.0.0.9 x.muster.org\n::2 x # y.muster\n`],
])('a file with %s gets the names, and is the same bytes without them', async (_, text) => {
  put(text);
  await set(db);
  await set(web, db);
  expect(`\n${read()}`).toContain(`\n${web}\n${db}\n`);
  expect(read().replace(`${web}\n${db}\n`, '')).toBe(text);
  await set();
  expect(read()).toBe(text);
  expect(fs.readdirSync(directory)).toEqual(['hosts']);
});

test('lines that are right are not written again, whatever their spacing', async () => {
  const text = `${db.replace(' ', '\t')}\r\n${local}`;
  put(text);
  await set(db);
  expect(read()).toBe(text);
});

test('a missing file is created only for names', async () => {
  await set();
  expect(fs.existsSync(path)).toBe(false);
  await set(db);
  expect([read(), fs.statSync(path).mode & 0o777]).toEqual([`${db}\n`, 0o644]);
});

test('a link stays, and its target keeps mode and owner', async () => {
  fs.symlinkSync('target', path);
  put(local);
  fs.chmodSync(path, 0o664);
  if (process.getuid?.() === 0) fs.chownSync(path, 12, 34);
  const { mode, uid, gid } = fs.statSync(path);
  await set(db);
  expect([fs.readlinkSync(path), read()]).toEqual(['target', `${local}${db}\n`]);
  expect(fs.statSync(path)).toMatchObject({ mode, uid, gid });
});

test.each<[string, () => void]>([
  ['it is read-only', () => fs.writeFileSync(path, local, { mode: 0o444 })],
  ['it is in UTF-16', () => fs.writeFileSync(path, `\ufeff${local}`, 'utf16le')],
  ['it is not a regular file', () => fs.mkdirSync(path)],
  ['no such file or directory', () => fs.symlinkSync('nowhere', path)],
])('"%s" is a problem, but only if there are names', async (reason, prepare) => {
  prepare();
  const { ino, size } = fs.lstatSync(path);
  expect(await set()).toBeNull();
  expect(await set(db)).toBe(`cannot write ${path}: ${reason}`);
  expect(fs.lstatSync(path)).toMatchObject({ ino, size });
});

test('a file that somebody replaces while musterd writes is not lost', async () => {
  put(local);
  const watcher = fs.watch(directory, () => {
    watcher.close();
    fs.writeFileSync(`${path}.edit`, `${local}::2 mine\n`);
    fs.renameSync(`${path}.edit`, path);
  });
  await set(db);
  expect(read()).toBe(`${local}::2 mine\n${db}\n`);
});

test('a line that is appended to a replaced file is carried over once', async () => {
  put(local);
  const slow = fs.openSync(path, 'a');
  await set(db);
  fs.appendFileSync(path, '::2 quick\n');
  fs.writeSync(slow, '::3 slow\n');
  fs.closeSync(slow);
  await set(db);
  await set(web);
  expect(read()).toBe(`${local}::2 quick\n::3 slow\n${web}\n`);
});

const many = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `10.0.0.${i} m.machine.muster web-${count}.muster`);

test('in place, no line of others moves, and the file does not keep growing', async () => {
  const parts = fc.array(fc.constantFrom(local, `${db}\n`, '\n', '# \xe4\r\n', `${web}\r\n`));
  const counts = fc.array(fc.nat(250), { minLength: 1, maxLength: 4 });
  const property = fc.property(parts, fc.boolean(), counts, async (lines, isCut, sizes) => {
    const text = lines.join('').slice(0, isCut ? -1 : undefined);
    put(text);
    for (const size of sizes) {
      await writeHostsInPlace(path, many(size));
      const now = read();
      expect(musterLinesIn(now)).toEqual(many(size));
      for (const { 0: line, index } of text.matchAll(/^(?:127|#).*/gm))
        expect(now.slice(index).split(/[\r\n]/, 1)).toEqual([line]);
      expect(now.length).toBeLessThan(text.length + many(size).join('\n').length + 100);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 40 });
});

test('in place, each page ends with a whole line', () => {
  const text = local + inPlacePatchesFor(local, many(250)).tail.text;
  expect([text[4095], text[8191]]).toEqual(['\n', '\n']);
});

test.each([
  ['it has more than 20000 lines with names in .muster', 20_001],
  ['it is larger than 4 MiB', 400_000],
])("a container's file is left alone if %s", async (reason, count) => {
  const copy = join(directory, 'containers/storage/overlay-containers/ab12/userdata/hosts');
  fs.mkdirSync(dirname(copy), { recursive: true });
  fs.writeFileSync(copy, '::2 a.muster\n'.repeat(count) + local);
  expect(await updateHostsFiles({ file, run: directory }, [db])).toBe(
    `cannot write ${copy}: ${reason}`,
  );
  expect(read()).toBe(`${db}\n`);
});

test('with SELinux the file keeps its extended attributes, but not its time', async () => {
  // tar can set and read attributes, and is installed everywhere.
  const tar = (...args: string[]): string =>
    execFileSync('tar', ['--xattrs', ...args, 'hosts'], { cwd: directory }).toString();
  file = new HostsFile(path, true);
  put(local);
  tar('--pax-option=SCHILY.xattr.user.label:=net_conf_t', '-cf', 'labeled.tar');
  tar('-xf', 'labeled.tar');
  fs.utimesSync(path, 1, 1);
  await set(db);
  expect(tar('-cf', '-')).toContain('user.label=net_conf_t');
  expect(read()).toBe(`${local}${db}\n`);
  expect(fs.statSync(path).mtimeMs).toBeGreaterThan(1_000);
});
