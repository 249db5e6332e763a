import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { builds, recordFigure, repository, sh, version } from '@muster/lab/packages';

jest.setTimeout(120_000);

const current = `${builds}/current`;
const debVersion = version.replace('-', '~');

// Each budget, in MB, is a fifth above the size in packaging/README.md. It is there to notice an
// accident, such as a library bundled twice, and is never a reason to cut a feature or a comment.
// When a package has grown for a good reason, measure it again and give it a fifth of room.
describe.each([
  [`muster-${version}.tgz`, 2.4],
  [`muster-${version}-linux-x64`, 137],
  [`muster-${version}-linux-arm64`, 128],
  [`muster_${debVersion}_amd64.deb`, 51],
  [`muster_${debVersion}_arm64.deb`, 47],
  [`muster-${debVersion}-1.x86_64.rpm`, 63],
  [`muster-${debVersion}-1.aarch64.rpm`, 60],
  [`muster-${version}-x86-64.raw`, 60],
  [`muster-${version}-arm64.raw`, 57],
])('%s', (file, limit) => {
  test(`has at most ${limit} MB`, () => {
    const megabytes = statSync(`${current}/${file}`).size / 1e6;
    recordFigure(`size of ${file}: ${megabytes.toFixed(1)} MB`);
    expect(megabytes).toBeLessThanOrEqual(limit);
  });

  test('has the same bytes when it is built again elsewhere', async () => {
    expect(await sh(`sha256sum <again/${file}`, builds)).toBe(
      await sh(`sha256sum <current/${file}`, builds),
    );
  });
});

test('the executable is musterctl by its own name, and needs no environment', () => {
  const seconds = Array.from({ length: 31 }, () => {
    const began = performance.now();
    const said = execFileSync(`${current}/muster-${version}-linux-x64`, ['version'], { env: {} });
    expect(String(said)).toContain(`musterctl version ${version}`);
    return (performance.now() - began) / 1000;
  });
  recordFigure(
    `musterctl version, median of 31: ${seconds.toSorted((a, b) => a - b)[15]?.toFixed(3)} s`,
  );
});

test('the programs for arm64 run in qemu, and are the same in all formats', async () => {
  const scratch = mkdtempSync(`${tmpdir()}/muster-test-arm64-`);
  const run = (command: string) =>
    sh(`qemu-aarch64 -L /usr/aarch64-linux-gnu deb/usr/${command}`, scratch);
  try {
    await sh(
      `dpkg-deb --extract ${current}/*_arm64.deb deb
      unsquashfs -d raw ${current}/*-arm64.raw
      diff -r deb/usr/lib/muster raw/usr/lib/muster >&2
      cmp deb/usr/share/muster/proxy.service '${repository}/units/proxy/proxy.service' >&2
      cmp deb/usr/share/muster/alerts.yml '${repository}/packaging/alerts.yml' >&2
      for part in muster man doc/muster/docs; do diff -r deb/usr/share/$part raw/usr/share/$part >&2; done
      for example in floating-ip proxy shop; do
        diff -r deb/usr/share/muster/examples/$example '${repository}'/units/$example >&2
      done
      mkdir rpm
      rpm2cpio ${current}/*.aarch64.rpm | (cd rpm && busybox cpio -id)
      for part in bin lib share/muster share/man; do diff -r deb/usr/$part rpm/usr/$part >&2; done
      cmp deb/usr/lib/muster/muster ${current}/*-linux-arm64 >&2
      echo 'log: { level: debug }' >musterd.yaml`,
      scratch,
    );
    expect(await run('bin/musterctl --version')).toContain(version);
    expect(await run('bin/musterd --check --config musterd.yaml')).toContain('is valid');
    expect(await run('lib/muster/etcd --version')).toMatch(/Version: 3\.5\..*arm64/s);
    expect(await run('lib/muster/etcdutl version')).toContain('3.5.');
  } finally {
    rmSync(scratch, { recursive: true });
  }
});
