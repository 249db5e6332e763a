// needs: apt
// suite: nightly
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { AptRepository } from '@muster/lab/fixtures/apt-repository';
import { repository as checkout } from '@muster/lab/packages';

jest.setTimeout(60_000);

let base: string;
let root: string;

/** Runs the function of setup with a real apt, whose root is a temporary directory. */
function installAvailable(...names: string[]) {
  const script = `set -eo pipefail; . ${checkout}/packages/musterctl/setup/src/apt.sh
    apt-get -qq update; install_available "$@"`;
  const env = {
    PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
    APT_CONFIG: `${base}/apt.conf`,
    DPKG_ROOT: root,
    DPKG_ADMINDIR: `${root}/var/lib/dpkg`,
    DPKG_FORCE: 'not-root,script-chrootless',
  };
  const args = ['-c', script, 'bash', ...names];
  const { status, stdout, stderr } = spawnSync('bash', args, { env, encoding: 'utf8' });
  return { status, stdout, stderr, leftOut: stdout.match(/(?<=^left-out=)[^:]+/gm) ?? [] };
}

beforeEach(async () => {
  base = mkdtempSync(`${tmpdir()}/muster-apt-`);
  root = `${base}/root`;
  const folders = 'etc/apt/apt.conf.d var/lib/dpkg var/lib/apt var/cache/apt var/log/apt usr/share';
  for (const folder of folders.split(' ')) mkdirSync(`${root}/${folder}`, { recursive: true });

  const repository = new AptRepository(`${base}/repository`);
  await repository.publish('good', '1');
  await repository.publish('needy', '1', { control: 'Depends: unknown' });
  await repository.publish('broken', '1', { files: { '/DEBIAN/postinst': '#!/bin/sh\nexit 1\n' } });
  await repository.index();

  writeFileSync(`${root}/var/lib/dpkg/status`, '');
  writeFileSync(`${root}/etc/apt/sources.list`, repository.sources(`copy:${base}/repository`));
  writeFileSync(
    `${base}/apt.conf`,
    `Dir "${root}"; Dir::State::Status "${root}/var/lib/dpkg/status"; APT::Sandbox::User "root";
    Acquire::Retries "0"; DPkg::Inhibit-Shutdown "false";
    DPkg::Options { "--root=${root}"; "--log=${root}/log"; };`,
  );
});
afterEach(() => rmSync(base, { recursive: true }));

test('packages that are unknown, lack a dependency or fail are left out, and the rest is installed', () => {
  expect(installAvailable('unknown', 'broken', 'needy', 'good')).toMatchObject({
    status: 0,
    leftOut: ['unknown', 'needy', 'broken'],
  });
  expect(readdirSync(`${root}/usr/share`)).toContain('good');
});

test("dpkg's reason is on standard error, which setup shows after the other output", () => {
  expect(installAvailable('broken', 'good').stderr).toMatch(/post-?inst.* exit status 1/);
});

test('a dead mirror is an error, although apt only says that the package is unknown', () => {
  writeFileSync(`${root}/etc/apt/sources.list`, 'deb [trusted=yes] http://127.0.0.1:1 stable/\n');
  expect(installAvailable('good')).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('cannot read all its sources'),
  });
});

test('a failed download is an error', () => {
  const suite = `${base}/repository/stable`;
  for (const file of readdirSync(suite)) if (file.endsWith('.deb')) rmSync(`${suite}/${file}`);
  expect(installAvailable('good')).toMatchObject({ status: 1, leftOut: [] });
});
