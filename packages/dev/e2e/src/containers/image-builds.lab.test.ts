// lab: 45 s
// needs: git root:podman
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { copyFileSync } from 'node:fs';
import type { Cluster } from '@muster/lab/cluster';
import { podmanCluster, putFiles, registry } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { sh as shHere } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';

// Machines build the images of a project with `images:`. The tests build on each other.

jest.setTimeout(300_000);

const lab = new Lab(testLabName('img'));
const test = sequenceIn(lab);
const machines = [1, 2];
const stores = '/var/cache/muster_images';
let cluster: Cluster;

const machineFiles = {
  '/etc/containers/registries.conf.d/hub.conf': `[[registry]]\nprefix="docker.io/library"\nlocation="${registry}"\ninsecure=true\n`,
  // The lab's machines cannot raise their limits to those that podman asks for.
  '/etc/containers/containers.conf.d/limits.conf':
    '[containers]\ndefault_ulimits=["nofile=4096:4096","nproc=4096:4096"]\n',
};

/** The page has the version, the argument, the secret, and an id that only the cache can repeat. */
const dockerfile = `FROM web:1 AS build
ARG GREETING
RUN --mount=type=secret,id=TOKEN \\
  echo "$GREETING $(busybox cat /run/secrets/TOKEN /proc/sys/kernel/random/uuid)" >/first
COPY version /version
RUN echo "$(busybox cat /version) $(busybox cat /first)" >/page

FROM web:1
COPY --link --from=build /page /index.html
`;
/** Its RUN step waits for a connection. */
const waitingDockerfile = 'FROM web:1\nRUN echo "has" "begun"; exec busybox nc -l -p 7000\n';
const settings = `project: shop
images:
  variables: [TOKEN]
  args: [GREETING=hello]
units:
  shop-web@: 2
`;
const webUnit = (image = 'build:..', more = ''): string => `[Container]
Image=${image}
PublishPort=8080:80
RunInit=true
${more}
[X-Fleet]
Conflicts=shop-web@*.service
Check=/
MinReadySec=0
`;

const sh = (commands: string): Promise<string> => lab.sh(1, `set -e; cd /srv/shop; ${commands}`);
const withStatus = (command: string): string =>
  `${command} 2>&1 && echo status 0 || echo status $?`;
const ctl = (args: string): Promise<string> => sh(withStatus(`musterctl ${args}`));
const apply = (): Promise<string> => ctl('apply --yes units');
const syncArgs = 'sync --path units /srv/shop.git';
const push = () => sh('git add -A; git commit -qm change; git push -q ../shop.git main');
const put = (files: Record<string, string>): Promise<void> =>
  putFiles(
    lab,
    1,
    Object.fromEntries(Object.entries(files).map(([name, text]) => [`/srv/shop/${name}`, text])),
  );
const page = (machine = 1): Promise<string> =>
  sh(`busybox wget -T 5 -qO- http://${cluster.at(machine).address}:8080/`);
const onAll = async (command: string): Promise<string> =>
  (await Promise.all(machines.map((machine) => lab.sh(machine, command)))).join('');

/** Starts an apply whose RUN step waits. @returns the machine of the build */
async function startWaitingBuild(): Promise<number> {
  await put({ Dockerfile: `${waitingDockerfile}# ${performance.now()}\n` });
  await sh(`rm -f /tmp/log; systemd-run -q --collect --unit apply -d -p StandardOutput=file:/tmp/log \\
    musterctl apply --yes units`);
  const log = await untilText(() => sh('cat /tmp/log'), /has begun/);
  const name = /^Building the image of \S+ on ([^\s,]+)/m.exec(log)?.[1];
  return machines.find((machine) => cluster.at(machine).name === name) ?? 0;
}

beforeAll(async () => {
  cluster = await podmanCluster(machines.length, lab, longLease);
  const git = await shHere('command -v git');
  for (const { machine, pid } of (await lab.status()).machines) {
    // The lab's system has no git.
    for (const name of ['git', 'git-upload-pack', 'git-receive-pack'])
      copyFileSync(git, `/proc/${pid}/root/usr/bin/${name}`);
    await putFiles(lab, machine, machineFiles);
  }
  await put({
    Dockerfile: dockerfile,
    version: 'one',
    'units/muster.yaml': settings,
    'units/shop-web@.container': webUnit(),
  });
  await sh(`git init -qb main; git init -qb main --bare ../shop.git
    git config user.name test; git config user.email test@example.org
    musterctl env set shop TOKEN=first-`);
});
afterAll(() => lab.down());

test('a pushed Dockerfile serves on two machines, and is built only once', async () => {
  await push();
  expect(await ctl(syncArgs)).toMatch(/Building the image[^]*status 0$/);
  const api = await cluster.api();
  await untilText(async () => (await api.rollout('shop')).state, 'done');
  expect(await page(1)).toMatch(/^one hello first-[\da-f-]{36}$/);
  expect(await page(2)).toBe(await page(1));

  expect(await ctl(syncArgs)).toMatch(/^Nothing new for shop in \w+\.\nstatus 0$/);
  expect(await apply()).toMatch(/^Project shop.*\nNothing to do.\nstatus 0$/);
});

test('a computer without podman deploys a changed line, and the other layers are reused', async () => {
  const before = await page();
  await put({ version: 'two' });
  await sh('mkdir /srv/bin; ln -s /usr/bin/git /usr/local/bin/musterctl /srv/bin');
  expect(await sh(withStatus('PATH=/srv/bin musterctl apply --yes units'))).toMatch(
    /Building the image[^]*status 0$/,
  );
  for (const machine of machines) expect(await page(machine)).toBe(before.replace('one', 'two'));
});

test("a RUN step stays in the builder's cgroup", async () => {
  const machine = await startWaitingBuild();
  const unitOfStep = 'ps -o unit= -p "$(pgrep -f "^busybox nc")"';
  const unit = await untilText(() => lab.sh(machine, unitOfStep), /./);
  expect(await lab.sh(machine, `systemctl show -P Description ${unit}`)).toContain(' build_shop_');
});

test('Ctrl-C leaves neither a process nor a mount', async () => {
  await sh('systemctl kill --signal=INT apply');
  await untilText(() => sh('systemctl is-active apply || true'), 'inactive');
  const processes = `pgrep -af '^busybox nc|muster_image[s]|^buildah' || true`;
  await untilText(() => onAll(processes), '', 30_000);
  expect(await onAll('grep -hs muster_images/ /proc/[0-9]*/mounts || true')).toBe('');
  await put({ Dockerfile: dockerfile });
});

test('[nightly] a sync that has moved to another machine builds nothing', async () => {
  await push();
  const archive = await sh('tar -czC /srv shop.git | base64');
  await lab.try(2, 'base64 -d | tar -xzC /srv', archive);
  const output = await lab.sh(2, withStatus(`musterctl ${syncArgs}`));
  expect(output).toMatch(/status 0$/);
  expect(output).not.toContain('Building');
});

test('[nightly] a changed secret is built without the cache', async () => {
  await ctl('env set shop TOKEN=second-');
  expect(await apply()).toMatch(/status 0$/);
  expect(await page()).toMatch(/^two hello second-/);
});

test('[nightly] a Dockerfile in a subfolder gets its context and its target', async () => {
  await put({
    'docker/Dockerfile': 'FROM web:1 AS web\nCOPY version /index.html\nFROM web:1\nRUN exit 1\n',
    'units/shop-web@.container': webUnit('build:../docker/Dockerfile:context=..:target=web'),
  });
  expect(await apply()).toMatch(/status 0$/);
  expect(await page()).toBe('two');
});

test('[nightly] images are built beside a build command, which keeps its sandbox', async () => {
  await put({
    version: 'three',
    'units/muster.yaml': `${settings}build: mkdir dist; echo "$(cat version) $(id -u)" >dist/page\n`,
    'units/shop-job.service':
      '[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMinReadySec=0\nFiles=../dist:/srv/job\n',
  });
  expect(await apply()).toMatch(/status 0$/);
  expect(await page()).toBe('three');
  const jobs = await cluster.running(['shop-job.service']);
  const pages = await Promise.all(
    jobs.map(({ machine, mainPid }) => lab.sh(machine, `cat /proc/${mainPid}/root/srv/job/page`)),
  );
  expect(pages).toEqual([expect.stringMatching(/^three [1-9]\d*$/)]);
  expect(await ctl('plan --exit-code units')).toMatch(/Nothing to do.\nstatus 0$/);
});

test("[nightly] a private base image is pulled with the unit's login", async () => {
  await putFiles(lab, 1, {
    '/srv/htpasswd': 'ci:$2y$04$abcdefghijklmnopqrstuu2PiXNH30D9032c52tUHNGWPToFA83hu\n',
    '/srv/login': JSON.stringify({ auths: { [registry]: { auth: btoa('ci:sword') } } }),
  });
  await sh(`echo 'auth: { htpasswd: { realm: lab, path: /srv/htpasswd } }' >>/etc/docker/registry/config.yml
    systemctl restart docker-registry; musterctl credential set login </srv/login`);
  await untilText(() => sh(`busybox wget -qO- http://${registry}/v2/ 2>&1 || true`), /401/);

  await put({ Dockerfile: `FROM ${registry}/web:2\n`, 'units/shop-web@.container': webUnit() });
  expect(await apply()).toMatch(/authentication required[^]*status 1$/);
  const login = 'PodmanArgs=--authfile=/run/credstore/login';
  await put({ 'units/shop-web@.container': webUnit('build:..', login) });
  expect(await apply()).toMatch(/status 0$/);
  expect(await page()).toBe('2');
});

test('[nightly] disk counts the layers of the images while a container runs', async () => {
  for (const machine of machines) {
    const listed = await ctl(`disk ${cluster.at(machine).name}`);
    expect(listed).toMatch(/^images +- +[\d.]+M /m);
  }
});

test('[nightly] destroy empties the store of the builds, and its machine removes the folder', async () => {
  const contents = `find ${stores} -mindepth 2 -maxdepth 2 2>/dev/null || true`;
  expect(await onAll(contents)).not.toBe('');
  expect(await ctl('destroy --yes --project shop')).toMatch(/status 0$/);
  expect(await onAll(contents)).toBe('');
  await untilText(() => onAll(`find ${stores} -name shop`), '', 90_000);
});
