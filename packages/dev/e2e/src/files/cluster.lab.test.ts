// lab: 40 s
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '@muster/lab/cluster';
import { askExampleWeb, putExampleWeb } from '@muster/lab/fixtures/example-web';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, untilText } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(300_000);

// The tests follow one project through its revisions, so each needs those before it.
const lab = new Lab();
const test = sequenceIn(lab);
const all = [1, 2, 3, 4];
const apps = ['app@1.service', 'app@2.service', 'app@3.service'];
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.up(all.length, {}, lab);
});
afterAll(() => lab.down());

const appUnit = (data: string): string =>
  `[Service]\nType=notify\nNotifyAccess=all\nExecStart=/opt/app/run\n[X-Fleet]\nFiles=../dist:/opt/app\nFiles=${data}\nMinReadySec=0\n`;
const program = (version: string): string =>
  `#!/bin/sh\nexport SEEN="${version} $(cat /opt/data/value)"\nsystemd-notify --ready\nexec sleep infinity\n`;

/** Returns what the running processes have read from their files, once for each. */
async function seen(): Promise<string> {
  const read = (await cluster.running(apps)).map(({ machine, mainPid }) =>
    lab.sh(machine, String.raw`tr '\0' '\n' </proc/${mainPid}/environ | sed -n s/^SEEN=//p`),
  );
  return (await Promise.all(read)).join();
}
const thrice = (text: string): string => apps.map(() => text).join();

const replicasOfApp = (via: number): Promise<string> =>
  lab.sh(
    via,
    'musterctl files --no-legend --fields keepers,used-by | grep app@ | cut -c-6 | xargs',
  );

test('the example web server runs on machines that never had its program', async () => {
  await putExampleWeb(lab, 1);
  await lab.sh(1, "musterctl start '/srv/example/web@{1..4}'");
  for (const machine of all) {
    expect(await askExampleWeb(lab, machine)).toMatch(/^web@\d on \S+$/);
  }
  await lab.sh(1, "musterctl destroy 'web@*'");
});

const siteUnit = (fleet: string): string =>
  `[Service]\nType=notify\nNotifyAccess=all\nExecStart=/bin/sh /opt/site/run\n[X-Fleet]\nMinReadySec=0\n${fleet}\n`;
const siteWeb = 'Files=../web:/opt/site\nAssets=/opt/site/static';
const ready = 'systemd-notify --ready; exec sleep infinity';

/** Applies a version of a web server, and of a worker that is updated after it. */
async function applySite(version: string, worker: string, more = {}): Promise<Ran> {
  await lab.sh(4, 'rm -rf /srv/site');
  await putFiles(lab, 4, {
    '/srv/site/units/muster.yaml': 'project: site\n',
    '/srv/site/units/site.service': siteUnit(siteWeb),
    '/srv/site/units/worker.service': `[Unit]\nAfter=site.service\n${siteUnit('Files=../worker:/opt/site')}`,
    '/srv/site/web/run': ready,
    '/srv/site/web/static/version': version,
    [`/srv/site/web/static/${version}.js`]: version,
    '/srv/site/worker/run': worker,
    ...more,
  });
  return lab.try(4, 'musterctl apply --yes /srv/site/units');
}

async function seenBySite(): Promise<{ pid: string; files: string }> {
  const [running] = await cluster.running(['site.service']);
  if (running === undefined) throw new Error('site.service does not run');
  const { machine, mainPid } = running;
  const list = `cd /proc/${mainPid}/root/opt/site/static && echo $(cat version): *.js`;
  return { pid: `${machine} ${mainPid}`, files: await lab.sh(machine, list) };
}

test('a unit sees earlier assets, and the undo of a version that never ran restarts nothing', async () => {
  expect(await applySite('a', ready)).toMatchObject({ status: 0 });
  expect(await applySite('b', ready)).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('/opt/site  (../web): 1 changed, 1 new, 1 removed'),
  });
  const before = await seenBySite();
  expect(before.files).toBe('b: a.js b.js');
  expect((await applySite('b', ready)).stdout).toContain('Nothing to do.');
  const job = '[Unit]\nBefore=site.service\n[Service]\nType=oneshot\nExecStart=/bin/false\n';
  expect(await applySite('c', ready, { '/srv/site/units/job.service': job })).toMatchObject({
    status: 1,
    stdout: expect.stringContaining('Destroyed job.service'),
    stderr: expect.stringContaining('The units of revision 2 are back'),
  });
  expect(await seenBySite()).toEqual(before);
});

test("disk lists each machine's revisions by project, and --free keeps what runs", async () => {
  const before = await seenBySite();
  const listed = await lab.sh(4, 'musterctl disk');
  expect(listed.match(/ free, and the reserve is /g)).toHaveLength(all.length);
  expect(listed).toMatch(/^revisions +site +[1-9]/m);

  const freed = await lab.sh(4, 'musterctl disk --free');
  expect(freed.match(/: freed /g)).toHaveLength(all.length);
  expect(freed).toMatch(/^revisions +site +[1-9]/m);
  expect(await seenBySite()).toEqual(before);
});

test('the rollback takes the web server back when the worker fails, unless it has Rollback=no [nightly]', async () => {
  expect(await applySite('d', 'exit 1')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/revision 5 of site has failed: worker.*revision 4 are back/),
  });
  expect((await seenBySite()).files).toBe('b: a.js b.js c.js d.js');
  expect(await cluster.running(['worker.service'])).toHaveLength(1);
  const final = { '/srv/site/units/site.service': siteUnit(`${siteWeb}\nRollback=no`) };
  expect(await applySite('e', 'exit 1', final)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('does not allow downgrading site.service'),
  });
  expect((await seenBySite()).files).toMatch(/^e: /);
  await lab.sh(4, 'musterctl destroy --yes --project site');
});

test('a bad program stops at the first instance, and the undo needs neither source nor URL [nightly]', async () => {
  const serve = `https.createServer({ key: fs.readFileSync('/srv/key'), cert: fs.readFileSync('/srv/cert') },
    (_, answer) => answer.end(fs.readFileSync('/srv/data.tgz'))).listen(8443, '127.0.0.1')`;
  await putFiles(lab, 1, { '/srv/data/value': 'downloaded', '/srv/serve.js': serve });
  const sha256 = await lab.sh(
    1,
    `set -e; cd /srv; tar -czf data.tgz -C data value; rm -r data
     openssl req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=data -addext subjectAltName=IP:127.0.0.1
     systemd-run -q --unit=download node -e "$(cat serve.js)"
     curl -fsS --retry 30 --retry-delay 1 --retry-connrefused --cacert cert https://127.0.0.1:8443/ | sha256sum | cut -c-64`,
  );
  await putFiles(lab, 1, {
    '/srv/shop/units/muster.yaml': 'project: shop\nunits:\n  app@: 3\n',
    '/srv/shop/units/app@.service': appUnit(
      `https://127.0.0.1:8443/data.tgz:/opt/data:sha256=${sha256},unpack`,
    ),
    '/srv/shop/dist/run': program('first'),
  });
  const apply = 'CURL_CA_BUNDLE=/srv/cert musterctl apply --yes /srv/shop/units';
  await lab.sh(1, `chmod +x /srv/shop/dist/run && ${apply} && systemctl stop download`);
  expect(await seen()).toBe(thrice('first downloaded'));
  const before = await cluster.running(apps);

  await putFiles(lab, 1, {
    '/srv/shop/units/app@.service': appUnit('../data:/opt/data'),
    '/srv/shop/data/value': 'local',
    '/srv/shop/dist/run': '#!/bin/sh\nexit 1\n',
  });
  const bad = await lab.try(1, `${apply} --no-atomic --diff`);
  expect(bad).toMatchObject({ status: 1, stdout: expect.stringContaining('+ exit 1') });
  expect(bad.stdout).not.toContain('Tree=');
  const untouched = (await cluster.running(apps)).filter(({ unit, mainPid }) =>
    before.some((each) => each.unit === unit && each.mainPid === mainPid),
  );
  expect(untouched).toHaveLength(2);

  await lab.sh(1, 'rm -r /srv/shop/dist /srv/shop/data /srv/data.tgz');
  expect(await lab.sh(2, 'musterctl rollout undo shop')).toContain('/opt/app: 1 changed');
  expect(await seen()).toBe(thrice('first downloaded'));
});

test('with all stores emptied, status names the units, and the same apply repairs them [nightly]', async () => {
  await putFiles(lab, 1, {
    '/srv/shop/data/value': 'local',
    '/srv/shop/dist/run': program('second'),
  });
  const apply = 'musterctl apply --yes /srv/shop/units';
  await lab.sh(1, `chmod +x /srv/shop/dist/run && ${apply}`);
  const everywhere = (command: string): Promise<unknown> =>
    Promise.all(all.map((machine) => lab.sh(machine, command)));
  await everywhere('systemctl stop musterd && rm -rf /var/lib/muster/files');
  await everywhere('systemctl start musterd');
  await cluster.settled();
  const status = async (): Promise<string> => (await lab.try(1, 'musterctl status')).stdout;
  await untilText(status, /No machine has the files of app@\.service\n.*\n.*app@1\.service/);

  expect(await lab.sh(1, apply)).toContain('to send');
  await untilText(() => replicasOfApp(1), '3 of 3 3 of 3');
  const mounted = async (): Promise<string> => {
    const read = (await cluster.running(apps)).map(({ machine, mainPid }) =>
      lab.sh(machine, `cat /proc/${mainPid}/root/opt/data/value`),
    );
    return (await Promise.all(read)).join();
  };
  await untilText(() => mounted().catch(String), thrice('local'));
  await cluster.settled();
  expect(await status()).not.toContain('files');
  expect(await seen()).toBe(thrice('second local'));
});

test('a replica is destroyed right after an apply: its units move, and the copies are made anew [nightly]', async () => {
  const { keepers } = await (await cluster.api()).bundles();
  const numbers = keepers.map(({ machine }) => cluster.numbers.get(machine));
  const lost = (await cluster.running(apps)).find(({ machine }) => numbers.includes(machine));
  const replica = lost?.machine ?? 0;
  const other = replica === 1 ? 2 : 1;
  await putFiles(lab, replica, {
    '/srv/shop/units/muster.yaml': 'project: shop\nunits:\n  app@: 3\n',
    '/srv/shop/units/app@.service': appUnit('../data:/opt/data'),
    '/srv/shop/data/value': 'newest',
    '/srv/shop/dist/run': program('third'),
  });
  await lab.sh(
    replica,
    'cd /srv/shop && chmod +x dist/run && musterctl apply --yes --no-block units',
  );
  await lab.kill(replica);
  await untilText(() => seen().catch(String), thrice('third newest'));

  // Otherwise the leader would wait 10 minutes for the replica.
  await lab.sh(other, `musterctl machine forget --yes ${cluster.at(replica).id}`);
  await untilText(() => replicasOfApp(other), '3 of 3 3 of 3');
});
