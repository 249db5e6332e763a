import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LeaseBoundUnits } from './lease-bound-units.ts';
import { sha1 } from '../contract/observe.ts';

const free = '[Service]\nExecStart=/bin/sleep infinity\n';
const bound = `${free}[X-Fleet]\nOnPartition=stop\n`;
const loaded = {
  name: 'a.service',
  loadState: 'loaded',
  activeState: 'active',
  subState: 'running',
  job: null,
};

let scratch: string;
let units: LeaseBoundUnits;

function open(): LeaseBoundUnits {
  const [directory, unitDirectory] = [join(scratch, 'muster'), join(scratch, 'units')];
  return new LeaseBoundUnits({ directory, unitDirectory, systemctl: ['systemctl'] });
}
const write = (text: string) =>
  units.write(
    'a.service',
    { hash: sha1(text), text },
    { hostDirectories: [], startGuard: () => Promise.resolve() },
  );
const isGuarded = (): boolean =>
  existsSync(join(scratch, 'muster/lease')) &&
  existsSync(join(scratch, 'units/muster-lease.service'));

beforeEach(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'muster-test-bound-'));
  mkdirSync(join(scratch, 'muster'));
  units = open();
  units.guard.setDeadlines({ stopAt: 1_000, killAt: 2_000 });
  await write(bound);
});
afterEach(() => rmSync(scratch, { recursive: true }));

test('the guard stays until systemd has read the new file of a unit that is no longer lease-bound', async () => {
  const epochs = () => readdirSync(join(scratch, 'muster/epoch')).length;
  await write(free);
  units.update([loaded]);
  units.list();
  expect(isGuarded()).toBe(true);
  expect(epochs()).toBe(1);
  const ended = units.reloadBegins();
  expect(isGuarded()).toBe(true);
  ended();
  expect(isGuarded()).toBe(false);
});

test('a guard that has decided to end concerns only lease-bound units', () => {
  expect(units.hasEndingGuard('a.service')).toBe(false);
  writeFileSync(join(scratch, 'muster/ending'), '');
  expect(units.hasEndingGuard('a.service')).toBe(true);
  expect(units.hasEndingGuard('other.service')).toBe(false);
});

test('a new musterd knows of that decision, unless another version has run the guard since', () => {
  writeFileSync(join(scratch, 'muster/ending'), '');
  expect(open().hasEndingGuard('a.service')).toBe(true);
  writeFileSync(join(scratch, 'muster/lease-guard'), '# another version\n');
  expect(open().hasEndingGuard('a.service')).toBe(false);
});

test('the guard is removed at once if that unit is not loaded', async () => {
  await write(free);
  units.update([]);
  expect(isGuarded()).toBe(false);
});

test('the guard stays if the file of a lease-bound unit is removed by hand', () => {
  rmSync(join(scratch, 'units/a.service'));
  units.list();
  expect(isGuarded()).toBe(true);
});

test('a reload that began before the file changed does not remove the guard', async () => {
  const ended = units.reloadBegins();
  await write(free);
  ended();
  expect(isGuarded()).toBe(true);
});

test('the lease-bound units of an earlier process are known from the start', () => {
  expect([...open().files.bound]).toEqual(['a.service']);
});

test('a mark that cannot be written is written later, and lists still work', () => {
  const guard = { ...loaded, name: 'muster-lease.service' };
  units.update([guard, loaded]);
  const marks = join(scratch, 'muster/fenced');
  rmSync(marks, { recursive: true });
  units.update([]);
  mkdirSync(marks);
  units.update([]);
  expect([...units.guard.fenced().keys()]).toEqual(['a.service']);
});

test('the guard of another version that cannot be replaced still gets its deadlines', () => {
  const script = join(scratch, 'muster/lease-guard');
  writeFileSync(script, 'older');
  // This makes the write fail, as a full /run does.
  mkdirSync(`${script}.${process.pid}.tmp`);
  units = open();
  units.guard.limitDeadlines({ stopAt: 500, killAt: 800 });
  expect(readFileSync(join(scratch, 'muster/lease'), 'utf8').trim()).toBe('50 80');
  rmSync(`${script}.${process.pid}.tmp`, { recursive: true });
  units.list();
  expect(readFileSync(script, 'utf8')).not.toBe('older');
});

test('a new process does not write the record of links again, because /run may be full', async () => {
  await write(`${free}[Install]\nWantedBy=other.target\n`);
  const inode = (): number => statSync(join(scratch, 'units/.muster-links/a.service')).ino;
  const before = inode();
  open();
  expect(inode()).toBe(before);
});
