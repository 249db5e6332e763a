import { readFileSync } from 'node:fs';
import { testLabName } from '@muster/lab/lab';
import { builds, previousVersion, repository, sh, version } from '@muster/lab/packages';
import { PackageLab } from './machine.ts';

// Each machine serves the repository to itself over HTTP. Each test continues where the one before
// has ended.

jest.setTimeout(300_000);

const apt = 'DEBIAN_FRONTEND=noninteractive apt-get -y -o Dpkg::Use-Pty=0';
const update = `${apt} --error-on=any update`;
const suite = version.includes('-') ? 'prerelease' : 'stable';
const manual = readFileSync(`${repository}/docs/start/install.md`, 'utf8');
const addSource = String(/^echo "deb .*/m.exec(manual)?.[0]);

beforeAll(() => sh('cp -f "$(command -v busybox)" .', builds));

test.each(['amd64', 'arm64'])('the list for %s has its package and no other', async (arch) => {
  const list = `current/apt/dists/${suite}/main/binary-${arch}/Packages`;
  expect(await sh(`grep ^Architecture: ${list}`, builds)).toBe(`Architecture: ${arch}`);
});

describe.each(['bare-bookworm', 'bare-trixie'] as const)('the repository on %s', (system) => {
  const lab = new PackageLab(testLabName('apt'));
  const installed = () => lab.sh(1, 'musterd --version');
  // busybox ignores If-Range, so apt would continue a refused file with the end of the next one.
  const publish = (build: string) =>
    lab.sh(1, `cp -r ${builds}/${build}/apt /srv/ && rm -f /var/lib/apt/lists/partial/*`);
  const useSuite = (name: string) =>
    lab.sh(1, `url=http://127.0.0.1:8000/apt; ${addSource.replace('stable', name)}`);

  beforeAll(async () => {
    await lab.start(1, system, String(builds));
    await lab.sh(1, 'rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*');
    await lab.sh(
      1,
      `systemd-run -p Type=forking ${builds}/busybox httpd -p 127.0.0.1:8000 -h /srv`,
    );
  });
  afterAll(() => lab.down());

  test('muster is installed from it, and runs a unit', async () => {
    await publish('previous');
    await useSuite('stable');
    await lab.sh(1, 'cp /srv/apt/muster.asc /etc/apt/keyrings/');
    expect(await lab.sh(1, `${update} 2>&1`)).not.toMatch(/^(W|Ign|Err):/m);
    await lab.sh(1, `${apt} install muster`);
    await lab.sh(1, 'musterctl init && musterctl start /root/hello.service');
    await lab.helloRuns();
    await useSuite(suite);
  });

  test('a repository that another key has signed is refused', async () => {
    await publish('again');
    await expect(lab.sh(1, update)).rejects.toThrow(/NO_PUBKEY|Missing key/);
    await lab.sh(1, `${apt} upgrade`);
    expect(await installed()).toBe(`musterd ${previousVersion}`);
  });

  test('a list that was changed after the signing is refused', async () => {
    await publish('current');
    await lab.sh(1, `sed -i 's/^Components: main/& more/' /srv/apt/dists/${suite}/InRelease`);
    await expect(lab.sh(1, update)).rejects.toThrow(/BADSIG|manipulated/);
  });

  test('a package that was changed is refused', async () => {
    await publish('current');
    await lab.sh(1, `for deb in /srv/apt/pool/*; do printf x 1<>$deb; done; ${update}`);
    await expect(lab.sh(1, `${apt} upgrade`)).rejects.toThrow('Hash Sum mismatch');
    expect(await installed()).toBe(`musterd ${previousVersion}`);
  });

  test('an upgrade restarts musterd, but neither etcd nor the unit', async () => {
    const musterd = await lab.pid('musterd');
    const others = [await lab.pid('muster-etcd'), await lab.pid('hello')];
    await publish('current');
    await lab.sh(1, `${update} && ${apt} upgrade`);
    expect(await installed()).toBe(`musterd ${version}`);
    expect([0, musterd]).not.toContain(await lab.pid('musterd'));
    await lab.helloRuns();
    expect([await lab.pid('muster-etcd'), await lab.pid('hello')]).toEqual(others);
  });

  test('a dynamic user has a name', async () => {
    const run = 'systemd-run --quiet --wait -p DynamicUser=yes -p User=guest getent passwd guest';
    expect(await lab.try(1, run)).toMatchObject({ status: 0 });
  });
});
