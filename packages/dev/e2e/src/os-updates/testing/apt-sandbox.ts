import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { InstallScope, PackageReport } from '@muster/core/model/package-updates';
import { AptRepository, fileServer } from '@muster/lab/fixtures/apt-repository';
import { runProgram } from '@muster/systemd/programs/run-program';
import { Apt } from '@muster/updates/apt/apt';

/*
 * The real apt and dpkg manage a directory here. The lab tests cover the transient units.
 * TEST_APT_BIN names a directory with apt-get, apt-cache and apt-config of another version.
 */

interface Sandbox {
  base: string;
  url: string;
  repository: AptRepository;
  frozenAt: number;
  choices: Parameters<Apt['freeze']>[2];
  stickyPrograms: string[];
}

/** The sandbox of the test that runs. */
export const box = { frozenAt: 0 } as Sandbox;
let server: ChildProcess;
let env: Record<string, string>;

export const aptIn = (bootId: string): Apt =>
  new Apt({
    bootId,
    env,
    directory: join(box.base, 'copy'),
    logs: join(box.base, 'logs', bootId),
    stickyPrograms: async () => box.stickyPrograms,
  });

export async function sh(command: string): Promise<string> {
  const { status, stdout, errorText } = await runProgram(['sh', '-ec', command], {
    env,
    timeoutMs: 60_000,
  });
  if (status !== 0) throw new Error(`${command}: ${errorText}`);
  return stdout.trim();
}

export const installed = (): Promise<string> =>
  sh(
    "dpkg-query -W -f '${db:Status-Status} ${Package}=${Version}\\n' | sed -n 's/^installed //p' | xargs",
  );

export async function have(...names: string[]): Promise<void> {
  for (const name of names) await box.repository.publish(name, '1');
  await sh(
    `cd ${box.repository.directory}/stable; dpkg -i ${names.map((name) => `${name}.deb`).join(' ')}`,
  );
}

export async function freeze(
  scope: InstallScope = 'all',
  watched: string[] = [],
): Promise<PackageReport | null> {
  box.frozenAt += 1;
  await aptIn('boot').freeze(box.frozenAt, scope, box.choices);
  return aptIn('boot').report(box.frozenAt, watched);
}

export async function install(boot = 'boot'): Promise<PackageReport | null> {
  await aptIn(boot).install(box.frozenAt);
  return aptIn(boot).report(box.frozenAt, []);
}

export async function planned(scope: InstallScope): Promise<string> {
  const report = await freeze(scope);
  return (
    report?.error ?? report?.plan.map(({ name, to }) => `${name}=${to}`).join(' ') ?? 'no report'
  );
}

export function pin(packages: string, what: string, priority: number): void {
  writeFileSync(
    join(box.base, 'root/etc/apt/preferences'),
    `Package: ${packages}\nPin: ${what}\nPin-Priority: ${priority}\n`,
  );
}

/** Writes an executable file below the sandbox. */
export function put(path: string, text: string): void {
  mkdirSync(dirname(join(box.base, path)), { recursive: true });
  writeFileSync(join(box.base, path), text, { mode: 0o755 });
}

export function useAptSandbox(): void {
  beforeEach(createSandbox);
  afterEach(removeSandbox);
}

async function createSandbox(): Promise<void> {
  box.stickyPrograms = [];
  box.choices = {};
  box.base = mkdtempSync(join(tmpdir(), 'muster-apt-'));
  const root = join(box.base, 'root');
  const folders =
    'etc/apt/apt.conf.d etc/apt/preferences.d var/lib/dpkg var/lib/apt var/cache/apt var/log/apt ../bin';
  for (const folder of folders.split(' ')) mkdirSync(join(root, folder), { recursive: true });
  box.repository = new AptRepository(join(box.base, 'repository'));
  server = spawn(process.execPath, [
    '-e',
    fileServer,
    '--',
    box.repository.directory,
    '127.0.0.1',
    '0',
  ]);
  const [port] = await once(server.stdout ?? server, 'data');
  box.url = `http://127.0.0.1:${Number(port)}`;
  const files = {
    'root/var/lib/dpkg/status': '',
    'root/etc/os-release': 'ID=debian\nVERSION_CODENAME=trixie\n',
    'root/etc/apt/sources.list': box.repository.sources(box.url),
    'apt.conf': `Dir "${root}"; Dir::State::Status "${root}/var/lib/dpkg/status"; APT::Sandbox::User "root";
      DPkg::Options { "--root=${root}"; "--log=${root}/log"; }; DPkg::Inhibit-Shutdown "false";`,
    'bin/systemctl': '#!/bin/sh\necho inactive; echo inactive',
    'bin/systemd-run': '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done; shift; "$@" || true',
    'bin/sync': '#!/bin/sh',
  };
  for (const [name, text] of Object.entries(files)) put(name, text);
  env = {
    PATH: `${box.base}/bin:${process.env['TEST_APT_BIN'] ?? '/usr/bin'}:/usr/sbin:/usr/bin:/sbin:/bin`,
    APT_CONFIG: join(box.base, 'apt.conf'),
    DPKG_ROOT: root,
    DPKG_ADMINDIR: join(root, 'var/lib/dpkg'),
    DPKG_FORCE: 'not-root,script-chrootless,downgrade',
  };
  if ((await installed()) !== '') throw new Error('dpkg sees the packages of this computer');
}

async function removeSandbox(): Promise<void> {
  server.kill();
  await once(server, 'close');
  rmSync(box.base, { recursive: true });
}
