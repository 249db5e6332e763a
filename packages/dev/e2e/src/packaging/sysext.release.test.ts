import { setTimeout as pause } from 'node:timers/promises';
import { testLabName } from '@muster/lab/lab';
import { builds, recordFigure, sh, version } from '@muster/lab/packages';
import { PackageLab } from './machine.ts';

// The lab's machines have no loop devices, so they get the extension as a directory. Each test
// continues where the one before has ended.

jest.setTimeout(180_000);

const lab = new PackageLab(testLabName('ext'));
const merge = (build: string) =>
  lab.sh(
    1,
    `mkdir -p /var/lib/extensions && cp -a ${builds}/${build}.files /var/lib/extensions/.${build} &&
    ln -sfn .${build} /var/lib/extensions/muster && systemd-sysext refresh`,
  );

beforeAll(async () => {
  for (const build of ['previous', 'current']) {
    await sh(`unsquashfs -force -d ${build}.files ${build}/*-x86-64.raw`, builds);
  }
  await lab.start(1, 'bare-trixie', String(builds));
});
afterAll(() => lab.down());

test('merging the extension creates the groups, and does not start musterd', async () => {
  await merge('previous');
  await lab.eventually('systemctl is-active muster-sysext && getent group muster muster-read');
  expect(await lab.pid('musterd')).toBe(0);
});

test('`musterd --dev` uses the included etcd', async () => {
  await lab.sh(1, 'systemd-run --unit dev musterd --dev --state /var/tmp/dev');
  expect(await lab.eventually('musterctl list-machines --no-legend | grep -c .')).toBe('1');
  await lab.sh(1, 'systemctl stop dev');
});

test('after `init` a unit runs, and keeps its process in an upgrade', async () => {
  await lab.sh(1, 'musterctl init && musterctl start /root/hello.service');
  const before = [await lab.pid('hello'), await lab.pid('muster-etcd')];
  await merge('current');
  expect(await lab.sh(1, 'systemctl restart musterd && musterd --version')).toContain(version);
  await lab.helloRuns();
  expect([await lab.pid('hello'), await lab.pid('muster-etcd')]).toEqual(before);
});

test('the cluster starts at boot', async () => {
  await lab.sh(1, 'systemctl enable systemd-sysext');
  await lab.kill(1);
  await lab.boot(1);
  await lab.helloRuns();
  expect(await lab.sh(1, `systemctl --failed --no-legend list-units 'muster*'`)).toBe('');
});

test('musterd needs at most 90 MB at rest', async () => {
  // This is a measurement: V8 gives back the memory of the start after some idle time.
  await pause(30_000);
  const status = await lab.sh(1, `cat /proc/${await lab.pid('musterd')}/status`);
  // A MB of memory is 1,024 kB, as in `npm run bench`.
  const megabytes = (key: string) => Number(status.match(`${key}:\\s*(\\d+)`)?.[1]) / 1024;
  recordFigure(
    `musterd at rest: ${megabytes('VmRSS').toFixed(1)} MB resident, ${megabytes('RssAnon').toFixed(1)} MB of it private`,
  );
  expect(megabytes('VmRSS')).toBeLessThanOrEqual(90);
});
