// needs: strace
// suite: nightly
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import * as fc from 'fast-check';

const directory = fs.mkdtempSync(join(tmpdir(), 'muster-hosts-'));
const writer = join(directory, 'writer.cjs');
const operator = '127.0.0.1 localhost\r\n# J\xfcrgen\n10.0.0.9 db.muster db\n';
/** The mounts of a test exist only in this namespace. */
const unshare = ['--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user']), 'sh', '-ec'];

let cwd: string;
beforeAll(() => {
  const source = require.resolve('../testing/hosts-writer.ts');
  const args = [
    '--bundle',
    '--platform=node',
    '--external:x11',
    '--external:usocket',
    '--log-level=warning',
    `--outfile=${writer}`,
  ];
  execFileSync(require.resolve('esbuild/bin/esbuild'), [source, ...args]);
});
beforeEach(() => {
  cwd = fs.mkdtempSync(join(directory, 'case-'));
  fs.writeFileSync(join(cwd, 'hosts'), operator, 'latin1');
});
afterAll(() => fs.rmSync(directory, { recursive: true }));

const write = `"${process.execPath}" "${writer}"`;
const sh = (script: string): string =>
  execFileSync('unshare', [...unshare, script], { cwd, encoding: 'latin1' });
const smallDisk = 'mkdir etc; mount -t tmpfs -o size=16k tmpfs etc; cp hosts etc';

test('a bind mount is written in place', () => {
  const script = `touch bound; mount --bind hosts bound; ${write} bound 900; ${write} bound 1`;
  expect(sh(`${script}; cat hosts; ls -A`)).toBe(`${operator}fd00::0 of-1.muster\nbound\nhosts\n`);
});

test('a read-only file system is reported', () => {
  expect(sh(`${smallDisk}; mount -o remount,ro,bind etc; ${write} etc/hosts 1`)).toBe(
    'cannot write etc/hosts: read-only file system\n',
  );
});

test('on a full disk, names change if they fit, and else stay as they are', () => {
  const fill = `${smallDisk}; cat /dev/zero >etc/fill 2>/dev/null || true`;
  expect(
    sh(`${fill}; ${write} etc/hosts 1; ${write} etc/hosts 900; cat etc/hosts; ls -A etc`),
  ).toBe(
    `cannot write etc/hosts: no space left on device\n${operator}fd00::0 of-1.muster\nfill\nhosts\n`,
  );
});

test('for a power cut, the content is on disk before it gets the name, and the name after that', () => {
  const trace = sh(`strace -fy -e trace=fsync,/^rename ${write} hosts 1 2>&1`);
  const calls = [...trace.matchAll(/(fsync|rename)\w*\(.*[<"](\/[^>"]*)/g)];
  expect(calls.map(([, call, path]) => `${call} ${path}`)).toEqual([
    `fsync ${cwd}/.hosts.muster-new`,
    `rename ${cwd}/hosts`,
    `fsync ${cwd}`,
  ]);
});

/** Kills a writer at seeded moments, and checks the file. @returns the counts of musterd's lines */
async function killWriters(kills: number, setup: string): Promise<Set<number>> {
  const counts = new Set<number>();
  const delays = await fc.sample(fc.noBias(fc.nat(30)), { seed: 1, numRuns: kills });
  for (const [i, ms] of delays.entries()) {
    const child = spawn('unshare', [...unshare, `${setup}; exec ${write} hosts 900 300`], { cwd });
    // The delay begins with the first, second or third write, so that a slow machine gets to each.
    let begun = 0;
    child.stdout.on('data', (lines: Buffer) => (begun += lines.length));
    while (begun <= i % 3) await once(child.stdout, 'data');
    await setTimeout(ms);
    child.kill('SIGKILL');
    expect(await once(child, 'close')).toEqual([null, 'SIGKILL']);
    const text = fs.readFileSync(join(cwd, 'hosts'), 'latin1');
    expect(text.slice(0, operator.length)).toBe(operator);
    const rest = text.slice(operator.length).match(/\S.*/g) ?? [];
    expect(rest.filter((line) => !/^fd00::\d+ of-[39]00\.muster$/.test(line))).toEqual([]);
    // Only the first writers may be killed before they have written anything.
    if (rest.length + counts.size > 0) counts.add(rest.length);
  }
  return counts;
}

test("after each of 200 kills the operator's lines are the same bytes, and the names complete", async () => {
  expect(await killWriters(200, 'true')).toEqual(new Set([300, 900]));
  expect(sh(`${write} hosts 0; cat hosts; ls -A`)).toBe(`${operator}hosts\n`);
}, 240_000);

test('kills damage no line of a bind mount', async () => {
  expect(await killWriters(30, 'mount --bind hosts hosts')).not.toContain(0);
}, 60_000);
