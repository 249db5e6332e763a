// lab: 110 s
// needs: root:podman deb curl
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '@muster/lab/cluster';
import { portsOpenToOutsider } from '@muster/lab/fixtures/outsider';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { secretsOnLink, tunnelTraces } from './capture.ts';

jest.setTimeout(400_000);

const lab = new Lab();
const test = sequenceIn(lab);
let cluster: Cluster;
/** A service, its public port, a container, a service of the host, and muster's own. */
const ports = [8001, 8002, 8003, 8009, 7450, 7451, 7452];
const outside = (address = cluster.at(1).address) => portsOpenToOutsider(lab, address, ports);
const admin = (command: string): Promise<string> => lab.sh(1, `musterctl ${command} 2>&1`);
const fromWorker = (host: string, port: number) =>
  lab.sh(2, `busybox wget -T 20 -qO- http://${host}:${port}/`);
const httpd = (port: string): string => `/bin/busybox httpd -f -h /root/www -p ${port}`;
const onServer = '[X-Fleet]\nMachineMetadata=muster-role=server\nMinReadySec=0';
const echoUdp = `require('dgram').createSocket('udp4', function (_, to) { this.send('udp', to.port, to.address) }).bind(8004)`;
const askUdp = (address: string): string[] => [
  'node',
  '-e',
  `const s = require('dgram').createSocket('udp4', (text) => { console.log(String(text)); process.exit() }); s.send('?', 8004, '${address}'); setTimeout(process.exit, 3000)`,
];

afterAll(() => lab.down());

test('init turns it on, and with firewall=off all ports are open', async () => {
  cluster = await Cluster.up(2, { ...longLease, servers: 1, system: 'podman' }, lab);
  expect(await admin('cluster')).toContain('firewall=on firewall-etcd=closed');
  await admin('cluster set firewall=off');
  await lab.net('ip', 'address', 'add', '2001:db8::99/64', 'dev', 'br0', 'nodad');
  for (const machine of [1, 2])
    await lab.sh(
      machine,
      `ip address add 2001:db8::${machine}/64 dev eth0 nodad; systemctl restart musterd`,
    );
  await cluster.settled();
  await putFiles(lab, 1, {
    '/root/www/index.html': 'page',
    '/root/udp.js': echoUdp,
    '/etc/systemd/system/host.service': `[Service]\nExecStart=${httpd('8009')}\n[Install]\nWantedBy=multi-user.target`,
    '/root/app/web.service': `[Service]\nExecStart=/bin/sh -c "${httpd('8001')} & node /root/udp.js & ${httpd('8002')}"\n${onServer}\nPorts=8001 8002 8004/udp\nPublicPorts=8002`,
    '/root/app/box.container': `[Container]\nImage=localhost/box\nPull=never\nRunInit=true\nPublishPort=8003:80\n${onServer}`,
  });
  await lab.sh(
    1,
    `set -e; systemctl enable --now host; cd /root/www; mkdir bin; cp /bin/busybox bin
    tar -c . | podman import -q --change 'CMD=["/bin/busybox","httpd","-f"]' - localhost/box`,
  );
  await admin('apply --yes --project app /root/app');
  await untilText(async () => (await outside()).join(), ports.join());
  expect(await lab.net(...askUdp(cluster.at(1).address))).toBe('udp');
});

test('turning it on lists the ports, and then closes them to outsiders only', async () => {
  expect(await lab.try(1, 'musterctl cluster set firewall=on')).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/box.service +8003 +-\nweb.service +8001 8004\/udp +8002/),
  });
  await admin('cluster set firewall=on --yes');
  const { address } = cluster.at(1);
  expect(await outside()).toEqual([8002, 8009, 7450]);
  expect(await outside('2001:db8::1')).toEqual([8002, 8009]);
  expect(await lab.net(...askUdp(address))).toBe('');
  expect(
    await lab.sh(
      2,
      askUdp(address)
        .map((word) => `"${word}"`)
        .join(' '),
    ),
  ).toBe('udp');
  for (const [host, port] of [
    [address, 8001],
    [address, 8003],
    ['[2001:db8::1]', 8001],
  ] as const)
    expect(await fromWorker(host, port)).toBe('page');
  expect(
    await lab.sh(1, `podman exec systemd-box /bin/busybox wget -T 20 -qO- http://${address}:8001/`),
  ).toBe('page');
});

test("a Compose file's database is for the cluster only, until the file says otherwise", async () => {
  const apply = async (more: string): Promise<void> => {
    const redis = `image: localhost/box, init: true, ports: ['6379:6379'], x-muster: { MachineMetadata: muster-role=server, MinReadySec: 0, ${more} }`;
    await putFiles(lab, 1, {
      '/root/chat/compose.yaml': `name: chat\nservices: { redis: { pull_policy: never, command: '${httpd('6379').replace('/root/www', '/')}', ${redis} } }`,
    });
    await admin('apply --yes /root/chat');
  };
  const { address } = cluster.at(1);
  const isOpen = async () => `${(await portsOpenToOutsider(lab, address, [6379])).length > 0}`;
  const container = () => lab.sh(1, 'podman ps -qf name=chat-redis');
  await apply('');
  await untilText(() => fromWorker(address, 6379), 'page');
  const fromUnit = `podman exec systemd-box /bin/busybox wget -T 20 -qO- http://${address}:6379/`;
  expect(await lab.sh(1, fromUnit)).toBe('page');
  expect(await isOpen()).toBe('false');

  const before = await container();
  await apply('PublicPorts: 6379');
  await untilText(isOpen, 'true');
  expect(await container()).toBe(before);
  expect(await admin('status')).not.toContain('Redis');
  await admin('destroy --yes --project chat');
});

test("firewall-etcd= opens and closes etcd's port", async () => {
  expect(await admin('cluster set firewall-etcd=open')).toContain('firewall=on firewall-etcd=open');
  expect(await portsOpenToOutsider(lab, cluster.at(1).address, [7451])).toEqual([7451]);
  expect(await admin('cluster checklist')).toMatch(/port 7451: .*firewall-etcd=closed/);
  await admin('cluster set firewall-etcd=closed');
  expect(await admin('cluster checklist')).not.toContain('7451');
});

test('encryption hides the traffic of services and containers, and off leaves nothing behind', async () => {
  const [server, worker] = [cluster.at(1).address, cluster.at(2).address];
  const get = '/bin/busybox wget -T 60 -qO-';
  await lab.sh(2, `mkdir /root/www; echo page >/root/www/index.html; systemd-run ${httpd('8005')}`);
  await untilText(() => fromWorker(worker, 8005), 'page');
  const talk = async (): Promise<void> => {
    await lab.sh(
      2,
      `${get} http://${server}:8001/?secret-service. && ${get} http://${server}:8003/?secret-inbound.`,
    );
    await lab.sh(1, `podman exec systemd-box ${get} http://${worker}:8005/?secret-outbound.`);
  };
  expect(await admin('cluster set encryption=on')).toContain('encryption=on (set by');
  expect(await secretsOnLink(lab, talk)).toEqual([]);
  await admin('cluster set encryption=off');
  for (const machine of [1, 2]) expect(await lab.sh(machine, tunnelTraces)).toBe('');
  expect(await secretsOnLink(lab, talk)).toEqual([
    'secret-inbound',
    'secret-outbound',
    'secret-service',
  ]);
});

test("a container's connection survives encryption=on if only the server sends [nightly]", async () => {
  await lab.sh(
    2,
    `systemd-run -u feed busybox nc -ll -p 8006 -e sh -c 'while echo news; do sleep 1; done'`,
  );
  await untilText(() => lab.sh(2, 'ss -ltn'), /:8006/);
  const client = `sleep 600 | podman exec -i systemd-box /bin/busybox nc ${cluster.at(2).address} 8006`;
  await lab.sh(1, `systemd-run -u reader sh -c '${client} >/root/news'`);
  const lines = async () => Number(await lab.sh(1, 'wc -l </root/news'));
  await untilText(() => lab.sh(1, 'cat /root/news'), /news/);
  for (const value of ['on', 'off']) {
    expect(await admin(`cluster set encryption=${value}`)).toContain(`encryption=${value}`);
    const before = await lines();
    await untilText(async () => `${(await lines()) > before + 2}`, 'true');
  }
  await lab.sh(2, 'systemctl stop feed');
});

test('a new port is closed before its unit starts', async () => {
  const check = `/usr/sbin/nft list table inet muster-firewall-owned | grep -w $$PORT`;
  await putFiles(lab, 1, {
    '/root/auto.service': `[Service]\nExecStartPre=/bin/sh -c '${check}'\nExecStart=${httpd('${PORT}')}\n${onServer}\nPorts=auto`,
  });
  await admin('start /root/auto.service');
  expect(await lab.sh(1, 'systemctl is-active auto')).toBe('active');
});

test('the rules outlast a flush and musterd, and firewall-allow= lets a network in', async () => {
  await admin(`cluster set firewall-allow=2001:db8::/64,2001:db8::99`);
  await untilText(async () => (await outside('2001:db8::1')).join(), '8001,8002,8009');
  await lab.sh(1, 'systemctl stop musterd; nft flush ruleset');
  expect(await lab.sh(1, 'nft list tables')).toBe('table inet muster-firewall-owned');
  // The flush has also removed podman's rules, without which the container's port is closed anyway.
  await lab.sh(1, 'podman network reload --all');
  expect(await outside()).toEqual([8002, 8009]);
  await lab.sh(1, 'systemctl start musterd');
  await untilText(() => lab.sh(1, 'nft list tables'), /muster-firewall$/m);
});

test('a table that was emptied gets its rules again [nightly]', async () => {
  await cluster.settled();
  await lab.sh(1, 'nft flush table inet muster-firewall');
  await untilText(() => lab.sh(1, 'nft list table inet muster-firewall'), /8001.* drop/);
});

test('after a boot, the ports are closed before musterd runs, and without etcd [nightly]', async () => {
  await lab.sh(
    1,
    `systemctl disable musterd; mkdir -p /etc/systemd/system/musterd.service.d
    printf '[Service]\\nEnvironment=MUSTER_AGENT_OFFLINE=1s\\n' >/etc/systemd/system/musterd.service.d/60-offline.conf`,
  );
  await lab.kill(1);
  await lab.boot(1);
  await untilText(async () => (await outside()).join(), '8009');
  await lab.sh(
    1,
    'systemctl stop muster-etcd; systemctl mask --runtime muster-etcd; nft flush ruleset; systemctl enable --now musterd',
  );
  await untilText(() => fromWorker(cluster.at(1).address, 8003), 'page');
  await untilText(() => fromWorker(cluster.at(1).address, 8001), 'page');
  expect(await outside()).toEqual([8002, 8009, 7450]);
  await lab.sh(1, 'systemctl unmask --runtime muster-etcd; systemctl start muster-etcd');
  await cluster.settled();
});

test('a member without nft is a problem, and cannot join again after it has left', async () => {
  await lab.sh(2, 'mv /usr/sbin/nft /root; systemctl restart musterd');
  await untilText(() => admin('status'), /The firewall of .* does not work[^]*nft is missing/);
  await lab.sh(2, 'cp /root/nft /usr/sbin; musterctl leave --yes');
  expect(await lab.sh(2, 'nft list tables; ls /var/lib/muster; rm /usr/sbin/nft')).not.toContain(
    'firewall',
  );
  await untilText(
    () => lab.sh(1, 'nft list table inet muster-firewall | grep -c 2001:db8::2 || true'),
    '0',
  );
  const [join] = /musterctl join .*/.exec(await admin('token create worker')) ?? [''];
  expect(await lab.try(2, join)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("cannot enforce the cluster's firewall: nft is missing"),
  });
  await admin('cluster set firewall=off');
  expect(await outside()).toEqual(ports);
  await lab.sh(2, join);
});
