import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { UsageMeter } from './use-meter.ts';

jest.setTimeout(30_000);

const web = 'sys/fs/cgroup/system.slice/system-web.slice/web@1.service';
let root: string;
let now: number;
let isPatient: boolean;
let stop: AbortController;
let meter: UsageMeter;

function put(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), `${text}\n`, { mode: 0o755 });
}

/** Lets the kernel count kills, and journalctl print entries with these cursors. */
function killed(kills: number, ...cursors: string[]): void {
  put('proc/vmstat', `pgfault 7\noom_kill ${kills}`);
  put('journal', cursors.map((c) => `{"__CURSOR":"${c}","UNIT":"web@1.service"}`).join('\n'));
}

const calls = () => readFileSync(join(root, 'calls'), 'utf8').split('\n').filter(Boolean);

async function after(ms: number) {
  now += ms;
  return (await meter.sample()).units[0];
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-use-'));
  now = 0;
  isPatient = true;
  killed(0);
  put('calls', '');
  put('journalctl', `#!/bin/sh\necho "$*" >>${root}/calls\n/bin/cat ${root}/journal`);
  put('sys/fs/cgroup/cgroup.controllers', 'cpu io memory pids');
  put(`${web}/cpu.stat`, 'usage_usec 2500000\nuser_usec 2000000');
  const sleep = () =>
    new Promise<void>((resolve) => {
      if (!isPatient) resolve();
    });
  const clock = { now: () => now, monotonic: () => now, sleep };
  stop = new AbortController();
  meter = new UsageMeter({
    manager: 'system',
    env: { PATH: root },
    clock,
    root,
    signal: stop.signal,
  });
  meter.units = () => ['web@1.service'];
});
afterEach(() => rmSync(root, { recursive: true }));

test('what the kernel does not count is null', async () => {
  put(`${web}/memory.max`, 'max');
  const counted = { unit: 'web@1.service', cpuSeconds: 2.5, oomKills: 0 };
  expect(await after(0)).toEqual({
    ...counted,
    memoryBytes: null,
    memoryMaxBytes: null,
    tasks: null,
    readBytes: null,
    writtenBytes: null,
  });
  put(`${web}/memory.current`, '4096');
  put(`${web}/memory.max`, '8192');
  put(`${web}/pids.current`, '3');
  put(`${web}/io.stat`, '8:0 rbytes=1 wbytes=20 rios=9 dbytes=9\n8:16 rbytes=2 wbytes=30\n7:0 ');
  expect(await after(1000)).toEqual({
    ...counted,
    memoryBytes: 4096,
    memoryMaxBytes: 8192,
    tasks: 3,
    readBytes: 3,
    writtenBytes: 50,
  });
  expect(calls()).toEqual([]);
});

test('it finds escaped names, but no slices and no units inside a container', async () => {
  put('sys/fs/cgroup/system.slice/_memory.service/cpu.stat', 'usage_usec 1000000');
  put(`${web}/system.slice/db.service/cpu.stat`, 'usage_usec 1000000');
  meter.units = () => ['memory.service', 'db.service', 'system-web.slice', 'a.timer'];
  expect((await meter.sample()).units).toMatchObject([
    { unit: 'memory.service', cpuSeconds: 1 },
    { unit: 'db.service', cpuSeconds: null },
  ]);
});

test('a hybrid system has CPU time, and no count of kills', async () => {
  rmSync(join(root, 'sys'), { recursive: true });
  put('sys/fs/cgroup/unified/system.slice/web@1.service/cpu.stat', 'usage_usec 1000000');
  expect(await after(0)).toMatchObject({ cpuSeconds: 1, oomKills: null });
});

test('it measures only when it is asked, and once for all who ask within a second', async () => {
  const times: number[] = [];
  meter.units = () => {
    times.push(now);
    return ['web@1.service'];
  };
  await Promise.all([after(5000), after(0)]);
  for (const ms of [999, 1, 60_000]) await after(ms);
  expect(times).toEqual([5000, 6000, 66_000]);
});

test('a file that cannot be read is an error', async () => {
  mkdirSync(join(root, web, 'memory.current'));
  await expect(after(0)).rejects.toMatchObject({ code: 'systemd-unavailable' });
});

test('each kill counts once, also one that is logged late, and then the journal is left alone', async () => {
  rmSync(join(root, web), { recursive: true });
  killed(3, 'a', 'b');
  expect(await after(0)).toMatchObject({ oomKills: 2 });
  killed(3, 'b', 'c');
  expect(await after(60_000)).toMatchObject({ oomKills: 3 });
  expect(await after(60_000)).toMatchObject({ oomKills: 3 });
  expect(calls()).toEqual([
    expect.stringContaining(' _PID=1'),
    expect.stringContaining(' --cursor=b '),
  ]);
  killed(4, 'd');
  expect(await after(1000)).toMatchObject({ oomKills: 4 });
});

test('a journal that fails or is slow leaves only the kills unknown', async () => {
  killed(1);
  rmSync(join(root, 'journal'));
  expect(await after(0)).toMatchObject({ cpuSeconds: 2.5, oomKills: null });
  killed(1, 'a');
  isPatient = false;
  expect(await after(1000)).toMatchObject({ cpuSeconds: 2.5, oomKills: null });
  isPatient = true;
  expect(await after(1000)).toMatchObject({ oomKills: 1 });
});

test('a long search that has failed is not repeated at once', async () => {
  killed(1);
  rmSync(join(root, 'journal'));
  await Promise.all([after(0), after(60_000)]);
  killed(1, 'a');
  expect(await after(15_000)).toMatchObject({ oomKills: null });
  expect(await after(600_000)).toMatchObject({ oomKills: 1 });
});

test('a stop ends the search, and no other begins', async () => {
  killed(1);
  put('journalctl', '#!/bin/sh\nexec /bin/sleep 20');
  const searching = after(0);
  stop.abort();
  expect(await searching).toMatchObject({ oomKills: null });
  expect(await after(1000)).toMatchObject({ oomKills: null });
});
