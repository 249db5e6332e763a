// lab: 35 s
// needs: curl root:ha
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { Cluster } from '@muster/lab/cluster';
import { serveNpmRegistry } from '@muster/lab/fixtures/npm-registry';
import type { NpmRegistry } from '@muster/lab/fixtures/npm-registry';
import { longLease } from '@muster/lab/lab';
import { repository, sh } from '@muster/lab/packages';
import { writeFiles } from '@muster/project-files/testing/write-files';

jest.setTimeout(240_000);

const folder = mkdtempSync('/var/tmp/muster-downloads-');
let cluster: Cluster;
let registry: NpmRegistry;

/** Without `curlHome`, musterctl has no way to the registry, so only the cluster can download. */
function musterctl(line: string, curlHome = folder): Promise<string> {
  const env = `LAB_NAME=${cluster.lab.name} CURL_HOME=${curlHome}`;
  return sh(
    `${env} ${repository}/scripts/musterctl ${line} 2>&1 && echo status 0 || echo "status $?"`,
    folder,
  );
}

const pathOf = (name: string): string => `/${name}/-/${name}-1.0.0.tgz`;

/** Publishes a package whose file `name` has its name, and returns the value for `Files=`. */
function publish(name: string): string {
  writeFiles(folder, { 'package/name': name });
  const archive = execFileSync('tar', ['-cz', 'package'], { cwd: folder });
  registry.overrides.set(pathOf(name), archive);
  const options = `sha256=${hash('sha256', archive)},unpack=package`;
  return `https://registry.npmjs.org${pathOf(name)}:/srv/${name}:${options}`;
}

function writeProject(project: string, sources: readonly string[], build = ''): void {
  const lines = sources.map((source) => `Files=${source}\n`).join('');
  writeFiles(`${folder}/${project}/units`, {
    'muster.yaml': `project: ${project}\n${build}`,
    [`${project}.service`]: `[Service]\nExecStart=/bin/sleep infinity\nMemoryMax=32M\n[X-Fleet]\nMinReadySec=0\n${lines}`,
  });
}

const seenBy = (unit: string, path: string): Promise<string> =>
  cluster.lab.sh(1, `cat /proc/$(systemctl show -P MainPID ${unit})/root/srv/${path}`);
const requestsFor = (name: string): number =>
  registry.requests.filter((path) => path === pathOf(name)).length;

beforeAll(async () => {
  cluster = await Cluster.up(1, { system: 'ha', servers: 1, ...longLease });
  registry = await serveNpmRegistry(cluster.lab);
  await registry.openTo(1);
});

afterAll(async () => {
  await registry?.close();
  await cluster?.lab.down();
  rmSync(folder, { recursive: true });
});

test('the cluster downloads what a plan has announced, for a unit and for its build', async () => {
  const build = `build:\n  command: cp -R /srv/tool dist\n  files: ['${publish('tool')}']\n`;
  writeProject('shop', [publish('runtime'), '../dist:/srv/shop'], build);
  writeFiles(folder, { 'shop/main.c': '' });

  const plan = await musterctl('plan shop/units');
  expect(plan).toMatch(/\/srv\/runtime: will be downloaded[^]*status 0$/);
  expect(registry.requests).toEqual([]);

  const id = /^Plan (\w+):/m.exec(plan)?.[1];
  expect(await musterctl(`apply --plan ${id} shop/units`)).toMatch(/status 0$/);
  expect(await seenBy('shop', 'runtime/name')).toBe('runtime');
  expect(await seenBy('shop', 'shop/name')).toBe('tool');
  expect(await musterctl('plan --exit-code shop/units')).toMatch(/status 0$/);
  expect(registry.requests).toEqual([pathOf('runtime'), pathOf('tool')]);
  expect(await musterctl('list-unit-files')).not.toContain('build_');
});

test("a deployer's download gets musterctl's digest, and no key that an admin would use", async () => {
  await musterctl('limits set blog --connect any --memory 1G --cpus 1 --units 5');
  writeProject('blog', [publish('engine')]);
  expect(await musterctl('--as-deployer blog apply --yes blog/units')).toMatch(/status 0$/);
  expect(await seenBy('blog', 'engine/name')).toBe('engine');

  expect(await musterctl('plan --exit-code blog/units', registry.curlHome)).toMatch(/status 0$/);
  expect(requestsFor('engine')).toBe(2);
});

test('[nightly] a package with another checksum is refused', async () => {
  writeProject('forged', [publish('forged')]);
  registry.overrides.set(pathOf('forged'), registry.overrides.get(pathOf('runtime')) ?? null);
  expect(await musterctl('apply --yes forged/units', registry.curlHome)).toMatch(
    /does not have the checksum[^]*not the one after sha256=[^]*status 1$/,
  );
});

test('[nightly] a download does not wait for a running build, and leaves its cache', async () => {
  const cache = '/var/cache/private/muster-build/shop';
  const hold = `flock ${cache} sh -c 'touch ${cache}/cache/held; sleep infinity'`;
  await cluster.lab.sh(1, `systemd-run --unit hold ${hold}`);
  await cluster.lab.sh(1, `until test -e ${cache}/cache/held; do sleep 0.1; done`);

  writeProject('shop', [publish('beside')]);
  expect(await musterctl('apply --yes shop/units')).toMatch(/status 0$/);
  expect(await cluster.lab.sh(1, `systemctl stop hold; ls ${cache}/cache`)).toBe('held');
});

test('[nightly] a machine without curl downloads with Node.js', async () => {
  await cluster.lab.sh(1, 'mv /usr/bin/curl /usr/bin/curl.off');
  writeProject('shop', [publish('minimal')]);
  expect(await musterctl('apply --yes shop/units')).toMatch(/status 0$/);
  expect(await seenBy('shop', 'minimal/name')).toBe('minimal');
});

test('[nightly] after one silence, musterctl downloads all packages', async () => {
  writeProject('shop', [publish('first'), publish('second')]);
  const archive = registry.overrides.get(pathOf('first')) ?? null;
  registry.overrides.set(pathOf('first'), null);

  const applying = musterctl('apply --yes shop/units', registry.curlHome);
  while (requestsFor('first') === 0) await new Promise((resolve) => setTimeout(resolve, 50));
  registry.overrides.set(pathOf('first'), archive);
  const output = await applying;

  expect(output.match(/This computer downloads/g)).toHaveLength(1);
  expect(output).toMatch(/Sent [^]*status 0$/);
  expect([requestsFor('first'), requestsFor('second')]).toEqual([2, 1]);
  expect(await cluster.lab.sh(1, 'systemctl list-units --no-legend "muster-run-*"')).toBe('');
});
