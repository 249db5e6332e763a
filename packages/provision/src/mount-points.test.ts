import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MountPointCleaner } from './mount-points.ts';

let top: string;
let clock: VirtualClock;
let written: Set<string>;
let cleaner: MountPointCleaner;

function boot(): MountPointCleaner {
  return new MountPointCleaner({
    stateDirectory: top,
    proc: `${top}/proc`,
    host: {
      look: async (path) => (fs.existsSync(path) ? 'folder' : 'creatable'),
      writtenText: (unit) => (written.has(unit) ? '' : null),
    },
    clock,
    log: { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() },
  });
}

/** Does what the agent and systemd do for a unit with one destination below `srv`. */
async function start(unit: string, destination: string): Promise<void> {
  await cleaner.note(unit, [`${top}/srv/${destination}`]);
  written.add(unit);
  fs.mkdirSync(`${top}/srv/${destination}`, { recursive: true });
}

async function leftAfterAMinute(): Promise<string[]> {
  await cleaner.pass();
  await clock.advance(60_000);
  await cleaner.pass();
  return fs.readdirSync(`${top}/srv`, { recursive: true, encoding: 'utf8' }).sort();
}

beforeEach(() => {
  top = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/mount-points-`));
  for (const folder of ['srv', 'proc/1']) fs.mkdirSync(`${top}/${folder}`, { recursive: true });
  [clock, written] = [new VirtualClock(), new Set()];
  cleaner = boot();
});
afterEach(() => fs.rmSync(top, { recursive: true }));

test('a mount point and its new parents go with their last unit, also after a restart', async () => {
  await start('a', 'shop/web');
  await start('b', 'shop/web');
  written.delete('a');
  expect(await leftAfterAMinute()).toEqual(['shop', 'shop/web']);
  cleaner = boot();
  written.delete('b');
  expect(await leftAfterAMinute()).toEqual([]);
});

test('what was there before, has content or lies behind a link stays', async () => {
  fs.mkdirSync(`${top}/srv/own/web`, { recursive: true });
  for (const path of ['own', 'filled', 'link/web']) await start('a', path);
  await cleaner.note('a', [`${top}/srv/empty.conf`, `${top}/srv/full.conf`]);
  for (const [path, text] of Object.entries({ 'filled/a': '', 'empty.conf': '', 'full.conf': 'a' }))
    fs.writeFileSync(`${top}/srv/${path}`, text);
  fs.rmSync(`${top}/srv/link`, { recursive: true });
  fs.symlinkSync('own', `${top}/srv/link`);
  written.clear();
  const left = await leftAfterAMinute();
  expect(left.filter((path) => path !== 'link/web').join(' ')).toBe(
    'filled filled/a full.conf link own own/web',
  );
});

test('a mount point stays while a process has a mount on it', async () => {
  await start('a', 'my shop');
  written.clear();
  fs.writeFileSync(`${top}/proc/1/mountinfo`, `9 8 0:1 /tree ${top}/srv/my\\040shop ro\n`);
  expect(await leftAfterAMinute()).toEqual(['my shop']);
  fs.rmSync(`${top}/proc/1/mountinfo`);
  expect(await leftAfterAMinute()).toEqual([]);
});
