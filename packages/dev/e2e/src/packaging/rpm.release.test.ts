import { testLabName } from '@muster/lab/lab';
import { builds, version } from '@muster/lab/packages';
import { PackageLab } from './machine.ts';

// The machines are Debian with this system's rpm, which knows none of the installed packages, so
// dependencies are not checked. Each test continues where the one before has ended.

jest.setTimeout(300_000);

const lab = new PackageLab(testLabName('rpm'));
const install = (build: string) => `rpm --upgrade --nodeps ${builds}/${build}/*.x86_64.rpm 2>&1`;
const units = () => lab.sh(1, `systemctl list-units --no-legend 'muster*'`);
const files = () => lab.sh(1, `find /usr -name '*muster*' -o -name '*fleetctl*' | sort`);
let filesBefore: string;
let hello: number;
let join: string;

beforeAll(async () => {
  await lab.start(2, 'host', String(builds));
  await lab.sh(1, 'rm /usr/bin/deb-systemd-invoke');
  filesBefore = await files();
});
afterAll(() => lab.down());

test('installing creates the groups and starts nothing', async () => {
  expect(await lab.sh(1, install('previous'))).toContain("run 'musterctl init'");
  expect(await lab.sh(1, 'getent group muster muster-read | wc -l')).toBe('2');
  expect(await units()).toBe('');
});

test('after `init` a unit runs', async () => {
  join = String(/musterctl join \S+ \S+/.exec(await lab.sh(1, 'musterctl init'))?.[0]);
  await lab.sh(1, 'musterctl start /root/hello.service');
  hello = await lab.pid('hello');
  expect(hello).toBeGreaterThan(0);
});

test('an upgrade restarts musterd, but neither etcd nor the unit', async () => {
  const [musterd, etcd] = [await lab.pid('musterd'), await lab.pid('muster-etcd')];
  expect(await lab.sh(1, install('current'))).not.toMatch(/muster: |scriptlet/);
  expect([0, musterd]).not.toContain(await lab.pid('musterd'));
  await lab.helloRuns();
  expect([await lab.pid('muster-etcd'), await lab.pid('hello')]).toEqual([etcd, hello]);
  expect(await lab.sh(1, 'musterd --version')).toBe(`musterd ${version}`);
  expect(await lab.sh(1, 'rpm --verify --nodeps muster')).toBe('');
});

test('a server of several machines can be removed only after it has left', async () => {
  await lab.sh(2, `${install('current')} && ${join}`);
  await lab.eventually('test $(musterctl list-machines --no-legend | wc -l) = 2');
  await expect(lab.sh(2, 'rpm --erase muster')).rejects.toThrow("Run 'musterctl leave'");
  expect(await lab.sh(2, 'systemctl is-active musterd')).toBe('active');
  await lab.sh(2, 'musterctl leave && rpm --erase muster');
});

test('removing stops musterd and etcd, and keeps the unit and the data', async () => {
  await lab.sh(1, 'rpm --erase muster');
  expect(await units()).toBe('');
  expect(await files()).toBe(filesBefore);
  const advice = /To start it: (.*)/.exec(await lab.sh(1, install('current')))?.[1];
  await lab.sh(1, String(advice));
  await lab.helloRuns();
  expect(await lab.pid('hello')).toBe(hello);
});
