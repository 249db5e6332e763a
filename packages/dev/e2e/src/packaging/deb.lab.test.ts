// lab: 60 s
// needs: root:trixie deb
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { Lab, labSystems, testLabName } from '@muster/lab/lab';
import { builds, previousVersion, recordFigure, sh, version } from '@muster/lab/packages';
import { PackageLab } from './machine.ts';
import { deadLinksBelow } from './shipped-manual.ts';

// The life of the .deb on a machine. Each test continues where the one before has ended.

jest.setTimeout(300_000);

const systems =
  builds === undefined ? labSystems.slice(-1) : (['bare-bookworm', 'bare-trixie'] as const);
const apt = 'DEBIAN_FRONTEND=noninteractive apt-get -y -o Dpkg::Use-Pty=0';
let directory: string;

const install = (build: string) => `${apt} install ${directory}/${build}/*_amd64.deb 2>&1`;

beforeAll(async () => {
  directory = builds ?? mkdtempSync(`${tmpdir()}/muster-test-deb-`);
  if (builds !== undefined) return;
  const built = await new Lab().package();
  // To save time, the previous package has the same files with a lower version.
  await sh(
    `mkdir current previous
    cp '${built}' current/muster_amd64.deb
    dpkg-deb --raw-extract current/*.deb files
    sed -i 's/^Version:.*/Version: ${previousVersion}/' files/DEBIAN/control
    dpkg-deb -Znone --build files previous`,
    directory,
  );
}, 600_000);
afterAll(() => {
  if (builds === undefined) rmSync(directory, { recursive: true });
});

test('the .deb has a maintainer with an address, and a changelog for its version', async () => {
  const field = (name: string) => sh(`dpkg-deb --field current/*_amd64.deb ${name}`, directory);
  const [maintainer, version] = [await field('Maintainer'), await field('Version')];
  const changelog = await sh(
    'dpkg-deb --fsys-tarfile current/*_amd64.deb | tar -xO ./usr/share/doc/muster/changelog.gz | gunzip',
    directory,
  );
  expect(maintainer).toMatch(/^[^<]+ <\S+@\S+>$/m);
  expect(changelog).toContain(`muster (${version.trim()}) `);
  expect(changelog).toContain(` -- ${maintainer.trim()}  `);
});

test('the .deb has the man pages, the manual and the examples', async () => {
  const root = mkdtempSync(`${tmpdir()}/muster-test-deb-files-`);
  try {
    await sh(
      `dpkg-deb --fsys-tarfile current/*_amd64.deb | tar -x -C ${root} ./usr/share`,
      directory,
    );
    await sh(
      `gzip -t man/man1/musterctl.1.gz man/man8/musterd.8.gz man/man5/muster.unit.5.gz
      ls doc/muster/README.md doc/muster/docs/README.md muster/examples/proxy muster/examples/shop
      test -x muster/examples/postgres/set-login`,
      `${root}/usr/share`,
    );
    expect(deadLinksBelow(`${root}/usr/share/doc/muster`)).toEqual([]);
    expect(deadLinksBelow(`${root}/usr/share/muster/examples`)).toEqual([]);
  } finally {
    rmSync(root, { recursive: true });
  }
});

describe.each(systems)('the .deb on %s', (system) => {
  const lab = new PackageLab(testLabName('deb'));
  const files = () =>
    lab.sh(1, `find /etc /usr /var/lib /root -name '*muster*' -o -name '*fleetctl*' | sort`);
  let filesBefore: string;
  let hello: number;
  let join: string;

  beforeAll(async () => {
    await lab.start(2, system, directory);
    filesBefore = await files();
  });
  afterAll(() => lab.down());

  test('installing creates the groups and starts nothing', async () => {
    expect(await lab.sh(1, install('previous'))).toContain("run 'musterctl init'");
    expect(await lab.sh(1, 'getent group muster muster-read | wc -l')).toBe('2');
    expect(await lab.sh(1, `systemctl list-units --no-legend 'muster*'`)).toBe('');
    expect(await lab.sh(1, `systemctl list-unit-files --no-legend 'muster*'`)).not.toMatch(
      /^\S+ +enabled/m,
    );
  });

  test('two more commands give a running unit', async () => {
    const began = performance.now();
    const said = await lab.sh(1, 'musterctl init');
    recordFigure(`init on ${system}: ${((performance.now() - began) / 1000).toFixed(1)} s`);
    await lab.sh(1, 'musterctl start /root/hello.service');
    hello = await lab.pid('hello');
    expect(hello).toBeGreaterThan(0);
    // The first command that `init` suggests is that for a server.
    join = /musterctl join \S+ \S+/.exec(said)?.[0] ?? '';
    expect(join).not.toBe('');
  });

  test('an upgrade restarts musterd, but neither etcd nor the unit', async () => {
    const [musterd, etcd] = [await lab.pid('musterd'), await lab.pid('muster-etcd')];
    expect(etcd).toBeGreaterThan(0);
    expect(await lab.sh(1, install('current'))).not.toContain('muster: warning');
    expect([0, musterd]).not.toContain(await lab.pid('musterd'));
    await lab.helloRuns();
    expect([await lab.pid('muster-etcd'), await lab.pid('hello')]).toEqual([etcd, hello]);
    expect(await lab.sh(1, 'dpkg --verify muster')).toBe('');
  });

  test('the executable is the program by whose name it is called', async () => {
    expect(await lab.sh(1, 'musterd --version 2>&1')).toBe(`musterd ${version}`);
    expect(await lab.sh(1, 'musterctl version')).toContain(`musterctl version ${version}`);
    expect(await lab.sh(1, 'fleetctl --help')).toContain('fleetctl');
    expect(await lab.sh(1, 'musterctl list-units -o yaml')).toContain('unit: hello.service');
    expect(await lab.sh(1, `cat /proc/${await lab.pid('musterd')}/comm`)).toBe('musterd');
  });

  test('the group muster may change the cluster, and muster-read may only look', async () => {
    const succeeds = async (group: string, verb: string) =>
      (
        await lab.try(
          1,
          `setpriv --reuid nobody --regid ${group} --clear-groups env HOME=/nonexistent musterctl ${verb}`,
        )
      ).status === 0;
    expect(await succeeds('muster', 'start hello')).toBe(true);
    expect(await succeeds('muster-read', 'list-units')).toBe(true);
    expect(await succeeds('muster-read', 'stop hello')).toBe(false);
    expect(await succeeds('nogroup', 'list-units')).toBe(false);
  });

  test('it warns of files that hide its own [nightly]', async () => {
    const old = ['/usr/local/bin/musterctl', '/etc/systemd/system/musterd.service'];
    const said = await lab.sh(2, `touch ${old.join(' ')} && ${install('current')}`);
    await lab.sh(2, `rm ${old.join(' ')} && systemctl daemon-reload`);
    for (const file of old) expect(said).toContain(`warning: ${file} hides`);
  });

  test('a server of several machines can be removed only after it has left [nightly]', async () => {
    await lab.sh(2, join);
    await lab.eventually('test $(musterctl list-machines --no-legend | wc -l) = 2');
    await expect(lab.sh(2, `${apt} purge muster`)).rejects.toThrow("Run 'musterctl leave'");
    expect(await lab.sh(2, 'systemctl is-active musterd')).toBe('active');
    await lab.sh(2, `musterctl leave && ${apt} purge muster`);
  });

  test('a server whose cluster does not answer is not removed', async () => {
    await lab.sh(1, `systemctl stop 'musterd*'`);
    await expect(lab.sh(1, `${apt} remove muster`)).rejects.toThrow('its cluster does not answer');
    await lab.sh(1, 'systemctl start musterd');
  });

  test('removing stops musterd and etcd, and keeps the unit and the data', async () => {
    await lab.sh(1, `${apt} remove muster`);
    expect(await lab.sh(1, `systemctl list-units --no-legend 'muster*'`)).toBe('');
    expect(await lab.pid('hello')).toBe(hello);
    const advice = /To start it: (.*)/.exec(await lab.sh(1, install('current')))?.[1];
    await lab.sh(1, String(advice));
    await lab.helloRuns();
  });

  test('purging leaves no file, and the unit still has its process', async () => {
    await lab.sh(1, `${apt} purge muster`);
    expect(await files()).toBe(filesBefore);
    expect(await lab.pid('hello')).toBe(hello);
  });
});
