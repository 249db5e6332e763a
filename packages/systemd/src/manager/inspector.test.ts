import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { JournalQuery } from '@muster/core/interfaces/inspector';
import { eventually } from '../testing/fixture.ts';
import { openInspector, systemctlStatusArgs } from './inspector.ts';
import { journalArgs } from './journal.ts';

const query: JournalQuery = { lines: 10, follow: false, since: null, output: 'short' };
const never = new AbortController().signal;

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-inspector-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

/** Opens an inspector that runs these scripts instead of the real programs. */
function inspect(programs: { systemctl?: string; journalctl?: string }) {
  for (const [name, script] of Object.entries(programs)) {
    writeFileSync(join(root, name), `#!/bin/sh\n${script}\n`);
    chmodSync(join(root, name), 0o755);
  }
  return openInspector({
    manager: 'system',
    env: { PATH: `${root}:/usr/bin:/bin` },
    unitsUpDirectory: join(root, 'up'),
  });
}

async function readAll(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const chunks: Uint8Array[] = [];
  for await (const piece of pieces) chunks.push(piece);
  return Buffer.concat(chunks).toString('utf8');
}

test('the programs run without a pager, and a unit name is never read as an option', () => {
  expect(systemctlStatusArgs('user', '-a.service')).toEqual([
    '--user',
    'status',
    '--no-pager',
    '-l',
    '--',
    '-a.service',
  ]);
  const unit = 'a.service';
  const followed = { ...query, lines: null, follow: true, since: '-1h' };
  expect(journalArgs({ manager: 'user', unit, query: followed })).toEqual([
    '--no-pager',
    '--user-unit=a.service',
    '--user-unit=muster-surge.a.service',
    '--output=short',
    '--lines=all',
    '--follow',
    '--since=-1h',
  ]);
  expect(journalArgs({ manager: 'system', unit, query })).toContain('--unit=a.service');
});

test('status returns the output of systemctl, even if the unit has failed or is unknown', async () => {
  const inspector = inspect({
    systemctl: 'if [ "$5" = x.service ]; then echo none >&2; exit 4; fi; echo "$@"; exit 3',
  });
  expect(await inspector.status('a.service')).toBe('status --no-pager -l -- a.service\n');
  expect(await inspector.status('x.service')).toBe('none\n');
});

test('resource usage comes from systemctl, and is null if it is not accounted', async () => {
  const shown = [
    'Id=a.service',
    'MemoryCurrent=4096',
    'CPUUsageNSec=[not set]',
    'TasksCurrent=3',
    '',
    'Id=b.socket',
    'MemoryCurrent=18446744073709551615',
    'CPUUsageNSec=[no data]',
    'TasksCurrent=0',
  ];
  const inspector = inspect({
    systemctl: `[ "$*" = "show --property=Id --property=MemoryCurrent --property=CPUUsageNSec --property=TasksCurrent -- a.service b.socket" ] || exit 9
cat <<'end'
${shown.join('\n')}
end`,
  });
  mkdirSync(join(root, 'up'));
  for (const unit of ['a.service', 'b.socket', 'other.service']) {
    symlinkSync('0123', join(root, 'up', `invocation:${unit}`));
  }
  expect(await inspector.use(['a.service', 'b.socket', 'down.service'])).toEqual([
    { unit: 'a.service', memoryBytes: 4096, cpuNs: null, tasks: 3 },
    { unit: 'b.socket', memoryBytes: null, cpuNs: null, tasks: 0 },
  ]);
  expect(await inspector.use(['down.service'])).toEqual([]);
  await expect(inspector.use(['*'])).rejects.toMatchObject({ code: 'invalid-input' });
});

test.each([
  ['2^53 ns, which is 104 days of one CPU', 2n ** 53n],
  ['a counter that no number holds exactly', 2n ** 53n + 1n],
  ['the largest counter', 2n ** 64n - 2n],
])('CPU time is known at %s', async (_, cpuNs) => {
  const inspector = inspect({
    systemctl: `printf 'Id=a.service\\nMemoryCurrent=${cpuNs}\\nCPUUsageNSec=${cpuNs}\\nTasksCurrent=1\\n'`,
  });
  mkdirSync(join(root, 'up'));
  symlinkSync('0123', join(root, 'up', 'invocation:a.service'));
  expect(await inspector.use(['a.service'])).toEqual([
    { unit: 'a.service', memoryBytes: Number(cpuNs), cpuNs: Number(cpuNs), tasks: 1 },
  ]);
});

test('if systemctl cannot reach systemd, the error has its message', async () => {
  const inspector = inspect({ systemctl: 'echo "Failed to connect to bus" >&2; exit 1' });
  await expect(inspector.status('a.service')).rejects.toMatchObject({
    code: 'systemd-unavailable',
    message: 'systemctl failed: Failed to connect to bus',
  });
});

test('a program that is missing is an error', async () => {
  const inspector = openInspector({ manager: 'system', env: { PATH: root } });
  await expect(inspector.status('a.service')).rejects.toMatchObject({
    code: 'systemd-unavailable',
    message: expect.stringContaining('ENOENT'),
  });
  await expect(readAll(inspector.journal('a.service', query, never))).rejects.toMatchObject({
    code: 'systemd-unavailable',
  });
});

test('a pattern is refused: it would answer for other units', async () => {
  const inspector = inspect({});
  await expect(inspector.status('*.service')).rejects.toMatchObject({ code: 'invalid-input' });
  expect(() => inspector.journal('a[b].service', query, never)).toThrow('pattern');
});

test('the journal comes in pieces and ends with journalctl', async () => {
  const inspector = inspect({ journalctl: 'echo one; echo two' });
  expect(await readAll(inspector.journal('a.service', query, never))).toBe('one\ntwo\n');
});

test.each([
  ['a time that is none', 'echo "Failed to parse timestamp: x" >&2; exit 1', 'invalid-input'],
  ['any other failure', 'echo "broken" >&2; exit 1', 'systemd-unavailable'],
])('%s is an error with the message of journalctl', async (_, journalctl, code) => {
  const inspector = inspect({ journalctl });
  await expect(readAll(inspector.journal('a.service', query, never))).rejects.toMatchObject({
    code,
  });
});

test.each(['abort', 'leave'] as const)('%s ends journalctl', async (how) => {
  const pidFile = join(root, 'pid');
  const inspector = inspect({ journalctl: `echo $$ > ${pidFile}; echo line; exec sleep 60` });
  const stop = new AbortController();
  for await (const piece of inspector.journal('a.service', query, stop.signal)) {
    expect(Buffer.from(piece).toString()).toBe('line\n');
    if (how === 'leave') break;
    stop.abort();
  }
  const pid = readFileSync(pidFile, 'utf8').trim();
  await eventually(
    () => (existsSync(`/proc/${pid}`) ? null : true),
    () => `${pid} still runs`,
  );
});

test('with an aborted signal no program is started', async () => {
  const inspector = inspect({ journalctl: `touch ${join(root, 'ran')}` });
  expect(await readAll(inspector.journal('a.service', query, AbortSignal.abort()))).toBe('');
  expect(existsSync(join(root, 'ran'))).toBe(false);
});
