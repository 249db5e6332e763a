// needs: apt
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { repeatHostChecks } from './host-checks.ts';
import type { HostFindings } from './host-checks.ts';

const ignore = (): void => undefined;
let root: string;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text, { mode: 0o755 });
}

const program = (path: string, script: string): void => write(path, `#!/bin/sh\n${script}\n`);
const activate = (...units: string[]): void =>
  program('bin/systemctl', units.map((unit) => `echo ${unit} loaded active`).join('\n'));

function runServer(pid: number, server: string, cgroup: string): void {
  program(server, '');
  write(`proc/${pid}/cgroup`, `0::${cgroup}\n`);
  symlinkSync(join(root, server), join(root, `proc/${pid}/exe`));
}

/** Returns the result of the first check. */
function check(): Promise<HostFindings | 'failed'> {
  const stop = new AbortController();
  const env = { PATH: `${root}/bin:/usr/bin:/bin`, APT_CONFIG: join(root, 'apt.conf') };
  return new Promise<HostFindings | 'failed'>((resolve) => {
    const log = { debug: ignore, info: ignore, warn: () => resolve('failed'), error: ignore };
    const state = { found: ({ host }: { host: HostFindings }) => resolve(host) };
    void repeatHostChecks({ root, env, log, state, clock: new VirtualClock() }, stop.signal);
  }).finally(() => stop.abort());
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-host-'));
  activate();
});
afterEach(() => rmSync(root, { recursive: true }));

test('a failed check is not taken for a clean machine', async () => {
  expect(await check()).toEqual({});
  program('bin/systemctl', 'exit 1');
  expect(await check()).toBe('failed');
});

test("dnf's timer counts only if it installs and reboots", async () => {
  activate('zincati.service', 'dnf-automatic.timer');
  write('etc/dnf/automatic.conf', '# reboot = when-needed\nreboot = never\n');
  expect(await check()).toEqual({ otherRebooters: ['zincati.service'] });
  write('etc/dnf/automatic.conf', 'reboot = when-needed\n');
  expect(await check()).toEqual({ otherRebooters: ['dnf-automatic', 'zincati.service'] });
  activate('dnf-automatic-notifyonly.timer');
  expect(await check()).toEqual({});
});

test.each([
  ['1', 'yes', { otherRebooters: ['unattended-upgrades'] }],
  ['1', 'false', {}],
  ['0', 'true', {}],
])('unattended-upgrades with the period %s and the reboot %s', async (days, reboot, expected) => {
  program('usr/bin/unattended-upgrade', '');
  write(
    'apt.conf',
    `Dir::Etc "${root}"; Dir::Etc::main "none"; Dir::Etc::parts "proc";
    APT::Periodic::Unattended-Upgrade "${days}"; Unattended-Upgrade::Automatic-Reboot "${reboot}";`,
  );
  expect(await check()).toEqual(expected);
});

test("a PostgreSQL before the release's is named once, unless it has other updates", async () => {
  program('usr/share/postgresql-common/supported-versions', 'echo 17');
  program('bin/dpkg-query', 'echo postgresql-15 15.14-0+deb12u1');
  const server = 'usr/lib/postgresql/15/bin/postgres';
  for (const pid of [1, 2]) runServer(pid, server, '/system.slice/shop-db.service');
  runServer(3, server.replace('15', '17'), '/system.slice/new-db.service');
  runServer(4, `container/${server}`, '/system.slice/container.service/payload');
  expect(await check()).toEqual({
    oldDatabases: [{ unit: 'shop-db.service', version: '15', current: '17' }],
  });

  program('bin/dpkg-query', 'echo postgresql-15 15.14-1.pgdg13+1');
  expect(await check()).toEqual({});
});
