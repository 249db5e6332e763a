// lab: 30 s
// needs: caddy root:podman
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Cluster } from '@muster/lab/cluster';
import { failuresOf } from '@muster/lab/fixtures/name-clients';
import { NamedService } from '@muster/lab/fixtures/named-service';
import {
  container,
  countReloads,
  podmanCluster,
  pushImage,
  putFiles,
  registry,
  startRegistry,
  untilPrinted,
} from '@muster/lab/fixtures/podman-cluster';
import { Lab, testLabName } from '@muster/lab/lab';

jest.setTimeout(300_000);

const lab = new Lab(testLabName('pod'));
let cluster: Cluster;
beforeAll(async () => {
  cluster = await podmanCluster(2, lab);
});
afterAll(() => lab.down());

const onFirst = '[X-Fleet]\nMachineMetadata=region=a';
const onSecond = '[X-Fleet]\nMachineMetadata=region=b';
const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);
const put = (files: Record<string, string>): Promise<void> =>
  putFiles(
    lab,
    1,
    Object.fromEntries(Object.entries(files).map(([name, text]) => [`/srv/${name}`, text])),
  );
const answers = (machine: number, port: number, text: string): Promise<void> =>
  untilPrinted(lab, machine, `timeout 2 busybox wget -qO- "http://$(hostname):${port}/"`, text);
const processes = 'pgrep -l "busybox|conmon" || true';
const noContainers = (machine: number): Promise<void> =>
  untilPrinted(lab, machine, `podman ps -aq; ${processes}`, '');
const pulls = 'systemctl list-units --all --no-legend "muster-image-*" | wc -l';

afterEach(async () => {
  const names = (await (await cluster.api()).units()).map(({ name }) => name);
  if (names.length > 0) await cluster.destroy(names);
  for (const machine of [1, 2]) {
    await noContainers(machine);
    await untilPrinted(lab, machine, pulls, '0');
    const files =
      'grep -rl Quadlet /run/systemd/system; find /run/muster -path "*/quadlet*" -o -path "*/pulls/*"';
    await untilPrinted(lab, machine, files, '');
  }
});

test('a template with a volume and a network starts without a daemon-reload', async () => {
  await put({
    'web@.container': container(
      '1',
      'PublishPort=8080:80',
      'Network=shop.network',
      'Volume=data.volume:/data',
      '[X-Fleet]',
      'Sticky=no',
      '[Install]',
      'WantedBy=default.target',
    ),
    'shop.network': '[Network]\nSubnet=172.21.0.0/24\n',
    'data.volume': '[Volume]\n',
    'hello@.container':
      readFileSync(
        resolve(import.meta.dirname, '../../../../../units/hello/hello@.container'),
        'utf8',
      ) + onFirst,
  });
  const said = await ctl('start web@{1..2}.container hello@1');
  expect(said.split('\n').filter((line) => !/launched on|inactive|activating/.test(line))).toEqual(
    [],
  );
  await answers(1, 8090, 'container 1');
  for (const machine of [1, 2]) {
    await answers(machine, 8080, '1');
    expect(await countReloads(lab, machine)).toBe(0);
  }
  expect(await lab.sh(2, 'podman volume ls -q; podman exec -l busybox ip -o a')).toMatch(
    /^systemd-data\n.*172\.21\.0\./s,
  );
  expect(await ctl('explain web@1.container')).toContain(
    'PublishPort=8080:80 wants tcp port 8080, web@2.service has it',
  );
  await ctl('stop web@1.container');
  expect(await ctl('list-units --no-legend --fields=active web@1')).toBe('inactive');
});

test('a wrong key, a missing tag and a missing registry stop nothing [nightly]', async () => {
  const replace = async (tag: string, line = ''): Promise<string> => {
    await put({ 'app.container': container(tag, 'PublishPort=8080:80', line, onSecond) });
    return ctl('start --replace app.container');
  };
  await replace('1');
  const before = await cluster.running(['app.service']);
  const wrongKey = "unsupported key 'Imagee' in group 'Container' in app.container";
  await expect(replace('1', 'Imagee=x')).rejects.toThrow(`${wrongKey}. It runs on as it was`);
  await expect(ctl('verify app.container')).rejects.toThrow(`app.container:5: ${wrongKey}`);
  await expect(replace('9')).rejects.toThrow(
    `cannot pull ${registry}/web:9: manifest unknown. It runs on as it was`,
  );
  await lab.sh(1, 'systemctl stop docker-registry');
  await expect(replace('2')).rejects.toThrow(/cannot pull .*web:2: .*connection refused/);
  expect(await cluster.running(['app.service'])).toEqual(before);
  await lab.sh(2, 'systemctl restart app');
  await answers(2, 8080, '1');
  await startRegistry(lab);
  await answers(2, 8080, '2');
  expect(await countReloads(lab, 2)).toBe(1);
});

test('a long pull is shown, outlives musterd, and ends with its unit [nightly]', async () => {
  await pushImage(lab, '3');
  await put({
    'slow.container': container('3', 'PublishPort=8080:80', onSecond),
    'gone.container': container('4', onSecond),
  });
  await lab.sh(1, 'systemctl kill -s STOP docker-registry');
  try {
    await ctl('start --no-block slow gone');
    await untilPrinted(lab, 2, pulls, '2');
    await ctl('destroy gone');
    await untilPrinted(lab, 2, pulls, '1');
    const pid = 'systemctl show -P MainPID "muster-image-*"';
    const before = await lab.sh(2, pid);
    await lab.sh(2, 'systemctl restart musterd');
    await untilPrinted(lab, 2, 'pgrep -cf "^systemctl --system start muster-image"', '1');
    await untilPrinted(
      lab,
      1,
      'musterctl status slow | grep -o "pulling.*"',
      `pulling ${registry}/web:3`,
    );
    expect(await lab.sh(2, pid)).toBe(before);
  } finally {
    await lab.sh(1, 'systemctl kill -s CONT docker-registry');
  }
  await answers(2, 8080, '3');
});

test('a directory with a pod and drop-ins is applied and changed [nightly]', async () => {
  await put({
    'shop/muster.yaml': 'project: shop\n',
    'shop/shop.pod': `[Pod]\nPublishPort=8080:80\nNetwork=pod.network\n${onSecond}\nMinReadySec=2\n`,
    'shop/pod.network': '[Network]\n',
    'shop/pod.network.d/subnet.conf': '[Network]\nSubnet=172.22.0.0/24\n',
    'shop/front.container': container('1', 'Pod=shop.pod'),
    'shop/check.service':
      '[Unit]\nRequires=front.service\nAfter=front.service\n[Service]\nExecStart=sleep infinity\n[X-Fleet]\nMachineOf=front.container\n',
  });
  const apply = (): Promise<string> => ctl('apply --yes --timeout 120 shop');
  await apply();
  await answers(2, 8080, '1');
  expect(await lab.sh(2, 'podman exec systemd-front busybox ip -o a')).toContain('172.22.0.');
  const pod = await cluster.running(['shop-pod.service']);
  await put({ 'shop/front.container.d/image.conf': container('2') });
  await apply();
  await answers(2, 8080, '2');
  expect(await cluster.running(['shop-pod.service'])).toEqual(pod);
  await put({ 'shop/shop.pod.d/port.conf': '[Pod]\nPublishPort=8081:80\n' });
  await apply();
  await answers(2, 8081, '2');
  await ctl('destroy --yes --project shop');
});

test('a command runs in a second container, and leaves the first one alone [nightly]', async () => {
  await put({
    'app@.container': container(
      '1',
      'ContainerName=app',
      'Exec=/bin/busybox httpd -f',
      'PublishPort=8080:80',
      'PodmanArgs=-p 8081:80 --env WHO=%n',
      'Volume=notes.volume:/notes',
      onSecond,
      'Files=motto:/motto',
    ),
    'notes.volume': '[Volume]\n',
    motto: 'hello\n',
  });
  await ctl('start app@1');
  const before = await cluster.running(['app@1.service']);
  const words = ['', ';', '$HOME', '${HOME}', '%n', '"a\nb\\', '--rm'];
  const script = 'echo $WHO; busybox cat /motto; printf "%s|" "$@"; exit 3';
  expect(
    await lab.musterctl(['run', 'app', '--', 'sh', '-c', script, '-', ...words]),
  ).toMatchObject({
    status: 3,
    stdout: `app@1.service\nhello\n${words.join('|')}|`,
  });
  const echo = 'musterctl run app -- busybox cat <data | cmp - data';
  await lab.sh(1, `cd /srv; head -c 4M /dev/urandom >data; ${echo}`);
  await put({ console: 'musterctl run app -- sh -c "test -t 0 && busybox sleep 600"' });
  const inTerminal = 'script -qec "sh /srv/console; echo status \\$?" /dev/null';
  await put({ terminal: `busybox sleep 600 | ${inTerminal} >/srv/screen` });
  await lab.sh(1, 'systemd-run -q -u terminal sh /srv/terminal');
  await untilPrinted(lab, 2, 'pgrep -cfx "(busybox )?sleep 600" || true', '1');
  await ctl('run --stop app');
  await untilPrinted(
    lab,
    1,
    'grep -o "status [0-9]*" /srv/screen || cat /srv/screen',
    'status 143',
  );
  await lab.sh(1, 'systemctl stop terminal');
  const left = 'podman ps -a --format {{.Names}}; find /run/ -maxdepth 3 -name "muster-run-*"';
  await untilPrinted(lab, 2, left, 'app');
  await answers(2, 8080, '1');
  expect(await cluster.running(['app@1.service'])).toEqual(before);
});

test('a container ends with SIGKILL for its unit, and with the lease [nightly]', async () => {
  await put({ 'one.container': container('1', onSecond, 'OnPartition=stop') });
  await ctl('start one');
  expect(await lab.sh(2, 'podman exec systemd-one busybox env')).toMatch(/^MUSTER_EPOCH=[1-9]/m);
  await lab.sh(2, 'systemctl kill -s KILL one');
  await noContainers(2);
  await ctl('restart one');
  await lab.cut(2);
  // The lease guard also kills a slow `podman rm`. The next start then replaces the ended container.
  await untilPrinted(lab, 2, processes, '');
  await lab.mend(2);
  await cluster.settled();
  await untilPrinted(lab, 2, 'podman ps --format {{.Names}}', 'systemd-one');
  expect(await lab.sh(2, 'podman ps -a --format {{.Names}}')).toBe('systemd-one');
});

test('a stop-first move stops the old copy only when the next machine has the image [nightly]', async () => {
  await pushImage(lab, '6');
  await put({
    'db.container': container(
      '6',
      'PublishPort=8080:80',
      '[X-Fleet]\nOnPartition=stop\nMinReadySec=2',
    ),
  });
  await ctl('start db');
  const before = await cluster.running(['db.service']);
  const next = cluster.at(before[0]?.machine === 1 ? 2 : 1);
  await lab.sh(1, 'systemctl stop docker-registry');
  await expect(ctl(`move db ${next.id}`)).rejects.toThrow('has not moved');
  expect(await cluster.running(['db.service'])).toEqual(before);
  await startRegistry(lab);
  await untilPrinted(lab, 1, 'musterctl list-units --no-legend db | wc -l', '1');
  await ctl(`move db ${next.id}`);
  await answers(next.machine, 8080, '6');
});

test('no connection from a container to a name fails during a drain [nightly]', async () => {
  const web = new NamedService(cluster);
  await web.launch();
  try {
    await web.clients.startContainers(1);
    expect(failuresOf(await web.drain())).toEqual([]);
  } finally {
    await lab.sh(1, 'systemctl stop "client-*"');
  }
});

test('a container gets a credential as its environment, and is restarted for a new value', async () => {
  const environment = 'EnvironmentFile=/run/credstore/shop.env';
  await put({
    'shop.container': container('1', environment, onSecond, 'MinReadySec=0'),
    old: 'KEY=old\n',
    new: 'KEY=new\n',
  });
  const key = (): Promise<string> => lab.sh(2, 'podman exec systemd-shop busybox env | grep ^KEY');
  await ctl('credential set shop.env old && musterctl start shop.container');
  expect(await key()).toBe('KEY=old');
  await ctl('credential set shop.env new');
  expect(await key()).toBe('KEY=new');
});

test("Secret= gives a container's user a credential, unless podman has that secret [nightly]", async () => {
  const secrets = ['pw', 'pw,target=/pw,uid=1000,gid=5,mode=0400', 'pw,type=env,target=PW', 'own'];
  await put({
    'vault@.container': container(
      '1',
      'User=1000',
      'Exec=/bin/busybox sleep 1000',
      ...secrets.map((secret) => `Secret=${secret}`),
      onSecond,
      'MinReadySec=0',
    ),
    old: 'sword-1',
    new: 'sword-2',
  });
  const inside =
    'busybox cat /run/secrets/pw /pw /run/secrets/own; echo $PW; busybox stat -c %u:%g:%a /pw';
  const seen = (): Promise<string> => lab.sh(2, `podman exec systemd-vault_1 sh -c '${inside}'`);
  await lab.sh(2, 'printf mine | podman secret create own -');
  await ctl('credential set own old');
  await expect(ctl('start vault@1')).rejects.toThrow('pw is not set: musterctl secret set pw');
  await ctl('credential set pw old');
  expect(await seen()).toBe('sword-1sword-1minesword-1\n1000:5:400');
  await ctl('credential set pw new');
  expect(await seen()).toBe('sword-2sword-2minesword-2\n1000:5:400');
  await ctl('destroy vault@1');
  await untilPrinted(lab, 2, 'podman secret ls --format {{.Name}}', 'own');
  const places =
    '/var/lib/containers/storage/{secrets,overlay-containers} /var/lib/muster /run/credstore';
  await untilPrinted(
    lab,
    2,
    `grep -rlE 'sword-[12]' ${places}; journalctl | grep 'sword-[12]'; true`,
    '',
  );
});

test('with a global image, failover and a reboot need no registry [nightly]', async () => {
  await pushImage(lab, '5');
  const web = '[Container]\nImage=web.image\nRunInit=true\n';
  await put({
    'web.image': `[Image]\nImage=${registry}/web:5\n[X-Fleet]\nGlobal=true\n`,
    'moves.container': `${web}PublishPort=8080:80\n`,
    'stays.container': `${web}PublishPort=8081:80\n${onSecond}\n`,
  });
  const { id } = cluster.at(1);
  await ctl('start web.image');
  await lab.sh(1, 'systemctl stop docker-registry');
  await ctl(`cordon ${id} && musterctl start moves stays && musterctl uncordon ${id}`);
  await answers(2, 8080, '5');
  await lab.kill(2);
  await answers(1, 8080, '5');
  await lab.boot(2);
  await cluster.settled();
  await answers(2, 8081, '5');
});
