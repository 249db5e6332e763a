import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { createClock } from '../../../host/src/runtime/clock.ts';
import { HostsFileController } from './hosts-controller.ts';

const local = '127.0.0.1 localhost\n';
const db = '10.0.0.1 a.machine.muster db.muster';
const moved = '10.0.0.2 b.machine.muster db.muster';
const nothing = (): void => undefined;
const clock = createClock();

let root: string;
let hosts: string;
let keeper: HostsFileController;
let state: { path: string | null; lines: string[] | null; problem: string | null; reads: number };
let stop: () => Promise<void>;

function start(lines: string[] | null, text = local): void {
  root = fs.mkdtempSync(join(tmpdir(), 'muster-hosts-'));
  hosts = join(root, 'hosts');
  fs.writeFileSync(hosts, text);
  boot(lines);
}

function boot(lines: string[] | null): void {
  state = { path: hosts, lines, problem: null, reads: 0 };
  keeper = new HostsFileController({
    path: () => state.path,
    run: root,
    rootHosts: join(root, 'copy'),
    stateDirectory: root,
    lines: () => {
      state.reads += 1;
      if (state.lines === null) throw new StoreUnavailableError('etcd is away');
      return state.lines;
    },
    onProblem: (problem) => void (state.problem = problem),
    clock,
    log: { debug: nothing, info: nothing, warn: nothing, error: nothing },
  });
  const controller = new AbortController();
  const done = keeper.run(controller.signal);
  stop = () => {
    controller.abort();
    return done;
  };
}

afterEach(async () => {
  await stop();
  fs.rmSync(root, { recursive: true });
});

function change(changes: Partial<typeof state>): void {
  Object.assign(state, changes);
  keeper.changed();
}

async function until<T>(read: () => T, expected: T): Promise<void> {
  for (let i = 0; i < 400 && read() !== expected; i += 1) await setTimeout(10);
  expect(read()).toBe(expected);
}

const untilFile = (path: string, text: string): Promise<void> =>
  until(() => fs.readFileSync(path, 'utf8'), text);

test('the copy for roots is not created, but changed in place once it is there', async () => {
  start([db]);
  await untilFile(hosts, `${local}${db}\n`);
  const copy = join(root, 'copy');
  fs.copyFileSync(hosts, copy, fs.constants.COPYFILE_EXCL);
  const { ino } = fs.statSync(copy);
  change({ lines: [moved] });
  await untilFile(copy, `${local}${moved}\n`);
  expect([fs.statSync(copy).ino, state.problem]).toEqual([ino, null]);
});

test('the lines are back after somebody has rewritten or replaced the file', async () => {
  start([db], `${local}${db}\n`);
  for (const name of ['one', 'two']) {
    fs.writeFileSync(hosts, `::2 ${name}\n`);
    await untilFile(hosts, `::2 ${name}\n${db}\n`);
    fs.writeFileSync(`${hosts}.edit`, local);
    fs.renameSync(`${hosts}.edit`, hosts);
    await untilFile(hosts, `${local}${db}\n`);
  }
});

test('a writer that empties the file and fills it slowly loses nothing', async () => {
  start([db]);
  const slow = fs.openSync(hosts, 'w');
  await untilFile(hosts, `${db}\n`);
  fs.writeSync(slow, local);
  await untilFile(hosts, `${local}${db}\n`);
  fs.writeSync(slow, '::2 mine\n');
  fs.closeSync(slow);
  await untilFile(hosts, `${local}::2 mine\n${db}\n`);
});

test('without etcd the lines that were found are kept, and they outlive musterd', async () => {
  start(null, `${local}${db}\n`);
  change({});
  await until(() => state.reads > 1, true);
  fs.writeFileSync(hosts, '::2 new\n');
  await untilFile(hosts, `::2 new\n${db}\n`);
  await stop();
  await untilFile(hosts, `::2 new\n${db}\n`);
});

test('a boot without etcd has the last names, although the file was written anew', async () => {
  start([db]);
  await untilFile(hosts, `${local}${db}\n`);
  change({ lines: [moved] });
  await untilFile(hosts, `${local}${moved}\n`);
  await stop();
  fs.writeFileSync(hosts, local);
  boot(null);
  await untilFile(hosts, `${local}${moved}\n`);
});

test('a container that starts with an old copy follows, in the same file', async () => {
  start([moved]);
  await untilFile(hosts, `${local}${moved}\n`);
  const copy = join(root, 'containers/storage/overlay-containers/ab12/userdata/hosts');
  fs.mkdirSync(dirname(copy), { recursive: true });
  fs.writeFileSync(copy, `${db.replace(' ', '\t')}\n10.88.0.2\tab12\n`);
  const mounted = join(root, 'mounted');
  fs.linkSync(copy, mounted);
  const own = `${' '.repeat(db.length)}\n10.88.0.2\tab12\n`;
  await untilFile(mounted, `${own}${moved}\n`);
  change({ lines: [db] });
  await untilFile(mounted, `${own}${db}\n`);
  change({ path: null });
  await untilFile(mounted, own);
  await untilFile(hosts, local);
});

test('a problem is reported until the file can be written', async () => {
  start([db]);
  fs.chmodSync(hosts, 0o444);
  await until(() => state.problem, `cannot write ${hosts}: it is read-only`);
  fs.chmodSync(hosts, 0o644);
  await until(() => state.problem, null);
  await untilFile(hosts, `${local}${db}\n`);
});
