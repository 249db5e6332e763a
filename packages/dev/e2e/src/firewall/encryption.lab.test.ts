// lab: 360 s
// needs: root:ha deb
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { portsOpenToOutsider } from '@muster/lab/fixtures/outsider';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { secretsOnLink, tunnelTraces } from './capture.ts';

// Machines 1 and 2 are servers. Clients on machine 1 use a route and a database on the worker.

jest.setTimeout(600_000);

const lab = new Lab();
const test = sequenceIn(lab);
const units = resolve(import.meta.dirname, '../../../../../units');
let cluster: Cluster;

const admin = (command: string) => lab.sh(1, `musterctl ${command} 2>&1`);
const at = (machine: number): string => cluster.at(machine).address;
const post = (proxy = '127.0.0.1'): string =>
  `curl -sk -m 20 -w '%{http_code}\\n' --connect-to ::${proxy}: -d secret-route. https://shop.example.com/`;
const untilServed = (via = 1) => untilText(() => lab.sh(via, `${post()} -m 2`), '200');
const untilNoProblem = () => untilText(() => admin('cluster -o json'), /"problems": ?\[]/);
const blockUdp = `nft 'table inet provider { chain i { type filter hook input priority 0; udp dport 7453 drop; }; }'`;
const onWorker = '[X-Fleet]\nMachineMetadata=muster-role=worker\nMinReadySec=0';

/** Its first act is a datagram to machine 1, which would show a start before the tunnel. */
const webUnit = (version: number): string => `[Service]
Environment=VERSION=${version}
ExecStartPre=-bash -c 'echo secret-start. >/dev/udp/${at(1)}/9'
ExecStart=node -e "require('http').createServer((q, s) => q.resume().on('end', () => s.end())).listen(8080)"
${onWorker}\nPorts=8080\nDrainSec=1s\nRoute=shop.example.com`;

const databaseUnit = `[Service]
User=postgres
RuntimeDirectory=db
ExecStartPre=sh -c '/usr/lib/postgresql/*/bin/initdb -N /run/db/data && echo host all all all trust >/run/db/data/pg_hba.conf'
ExecStart=sh -c 'exec /usr/lib/postgresql/*/bin/postgres -D /run/db/data -k /run/db -h 0.0.0.0 -p 8432'
KillSignal=SIGINT
${onWorker}\nPorts=8432`;

/** Waits until both clients have got further answers. */
async function untilBothAnswered(): Promise<void> {
  for (const file of ['/root/requests', '/root/queries']) {
    const count = async () => Number(await lab.sh(1, `wc -l <${file}`));
    const before = await count();
    await untilText(async () => `${(await count()) > before + 5}`, 'true');
  }
}

/** A frozen worker holds the switch in its first stage, while the leader's musterd restarts. */
async function switchWithNewLeader(value: string, stage: string): Promise<void> {
  const leader = await cluster.settled();
  const other = 3 - leader;
  await lab.sh(3, 'systemctl kill --kill-whom=main -s STOP musterd');
  const switching = lab.try(other, `musterctl cluster set encryption=${value}`);
  const api = await cluster.api(other);
  await untilText(async () => (await api.encryption()).stage, stage);
  await lab.sh(leader, 'systemctl stop musterd');
  await lab.sh(3, 'systemctl kill --kill-whom=main -s CONT musterd');
  await untilText(
    async () => JSON.stringify((await api.cluster()).leader),
    RegExp(cluster.at(other).id),
  );
  await lab.sh(leader, 'systemctl start musterd');
  expect(await switching).toMatchObject({ status: 0 });
}

afterAll(() => lab.down());

test('without encryption, the link shows the payload of a route and a database', async () => {
  const env = { ...longLease.env, MUSTER_AGENT_OFFLINE: '2s' };
  cluster = await Cluster.up(3, { env, servers: 2, system: 'ha', binds: [units] }, lab);
  await putFiles(lab, 1, {
    '/root/app/web.service': webUnit(1),
    '/root/db.service': databaseUnit,
    '/root/request': `${post()}?[1-100000] --rate 20/s -w '%{stderr}%{http_code}\\n' 2>/root/requests`,
    '/root/query': `echo "select 'secret-db.', pg_backend_pid() \\watch 0.05" | psql -At -h ${at(3)} -p 8432 -U postgres >/root/queries 2>&1`,
  });
  await admin(`apply --yes --project proxy ${units}/proxy`);
  await admin('apply --yes --project app /root/app');
  await admin('backup /root/backup');
  await admin('start /root/db.service');
  await untilServed();
  await untilText(() => lab.sh(1, `pg_isready -h ${at(3)} -p 8432`), /accepting/);
  await lab.sh(
    1,
    'touch /root/requests /root/queries; for u in request query; do systemd-run -u $u bash /root/$u; done',
  );
  expect(await secretsOnLink(lab, untilBothAnswered)).toEqual(['secret-db', 'secret-route']);
});

test('with UDP blocked, it is refused', async () => {
  await lab.sh(3, blockUdp);
  expect(await lab.try(1, 'musterctl cluster set encryption=on')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/stays off[^]* cannot reach .* open UDP port 7453/),
  });
  await lab.sh(3, 'nft delete table inet provider');
  await untilText(() => lab.sh(3, tunnelTraces), '');
});

test('no request fails and the database connection survives, also with a new leader midway', async () => {
  await switchWithNewLeader('on', 'accept');
  expect(await secretsOnLink(lab, untilBothAnswered)).toEqual([]);
  await switchWithNewLeader('off', 'send');
  expect(await secretsOnLink(lab, untilBothAnswered)).toEqual(['secret-db', 'secret-route']);
  await cluster.settled();
  await admin('cluster set encryption=on');
  await untilBothAnswered();
  expect(await lab.sh(1, 'sed \\$d /root/requests | sort -u')).toBe('200');
  expect(await lab.sh(1, 'sed \\$d /root/queries | sort -u')).toMatch(/^secret-db\.\|\d+$/);
  await lab.sh(1, 'systemctl stop query; musterctl destroy db.service');
});

test('nothing leaks during a deploy, or while deleted parts are repaired', async () => {
  const leaked = await secretsOnLink(lab, async () => {
    await putFiles(lab, 1, { '/root/app/web.service': webUnit(2) });
    await admin('apply --yes --project app /root/app');
    await lab.sh(1, 'ip link del muster0; nft flush ruleset');
    await untilServed();
    await lab.sh(3, 'ip rule del pref 7455');
    await untilServed();
  });
  expect(leaked).toEqual([]);
});

test('a boot without etcd starts the units inside the tunnel', async () => {
  const leaked = await secretsOnLink(lab, async () => {
    const rule = `ip saddr ${at(3)} tcp dport 7451 drop`;
    for (const server of [1, 2])
      await lab.sh(
        server,
        `nft 'table ip outage { chain i { type filter hook input priority 0; ${rule}; }; }'`,
      );
    await lab.kill(3);
    await lab.boot(3);
    await untilText(
      () => lab.sh(1, `curl -s -m 2 -w '%{http_code}' -d secret-boot. ${at(3)}:8080`),
      '200',
    );
    for (const server of [1, 2]) await lab.sh(server, 'nft delete table ip outage');
    await cluster.settled();
    await untilServed();
  });
  expect(leaked).toEqual([]);
});

test('status names a pair that is cut off, and nothing falls back to clear text', async () => {
  const leaked = await secretsOnLink(lab, async () => {
    await lab.sh(3, blockUdp);
    await untilText(
      () => admin('status'),
      /encrypted tunnel[^]* cannot reach .* through the tunnel/,
    );
    await lab.sh(3, 'nft delete table inet provider');
    await untilNoProblem();
  });
  expect(leaked).toEqual([]);
});

test('the restore of a backup from before encryption leaves it on', async () => {
  const leaked = await secretsOnLink(lab, async () => {
    await admin('restore --force --yes /root/backup');
    for (const machine of [2, 3]) await lab.sh(machine, `musterctl join --yes ${at(1)}`);
    await admin('accept --yes');
    await untilText(() => admin('cluster'), /encryption=on/);
    await admin('apply --yes --project app /root/app');
    await untilServed();
  });
  expect(leaked).toEqual([]);
});

test('leave removes the tunnel, and a machine that joins sends nothing in clear text', async () => {
  await admin('destroy --yes --project app');
  await lab.sh(3, 'musterctl leave --yes');
  expect(await lab.sh(3, tunnelTraces)).toBe('');
  await untilText(() => lab.sh(1, 'wg show muster0 peers | wc -l'), '1');
  const [join] = /musterctl join .*/.exec(await admin('token create worker')) ?? [''];
  expect(await lab.try(3, `mv /usr/bin/wg /root; ${join}`)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('install the package wireguard-tools'),
  });
  await admin('start --no-block /root/app/web.service');
  const leaked = await secretsOnLink(lab, async () => {
    await lab.sh(3, `mv /root/wg /usr/bin; ${join}`);
    await untilServed();
  });
  expect(leaked).toEqual([]);
  await lab.sh(1, 'systemctl stop request');
});

test('the floating address answers members and outsiders', async () => {
  const address = at(1).replace(/\d+$/, '250');
  await lab.sh(
    1,
    `cp -r ${units}/floating-ip /root; cd /root/floating-ip
    sed -i 's|ADDRESS=$|&${address}|' floating-ip.service; musterctl start floating-ip.service`,
  );
  await untilText(async () => (await portsOpenToOutsider(lab, address, [443])).join(), '443');
  for (const machine of [1, 2, 3]) await untilText(() => lab.sh(machine, post(address)), '200');
  await admin('destroy floating-ip.service');
});

test('the tunnel follows set-address, and a worker that finds its new address', async () => {
  const leaked = await secretsOnLink(lab, async () => {
    for (const machine of [2, 3])
      await lab.changeAddress(machine, at(1).replace(/\d+$/, `7${machine}`));
    for (const machine of [2, 3]) await lab.sh(machine, 'musterctl set-address --yes');
    await untilServed(2);
  });
  expect(leaked).toEqual([]);
});

test('off does not wait for an absent machine, which catches up before its units start', async () => {
  await lab.try(3, 'systemctl poweroff');
  await lab.untilOff(3);
  await admin('cluster set encryption=off');
  const leaked = await secretsOnLink(lab, async () => {
    await lab.boot(3);
    await untilServed();
  });
  expect(leaked).toEqual(['secret-route', 'secret-start']);
  expect(await lab.sh(3, tunnelTraces)).toBe('');
});

test('removing the package takes the tunnel away, and forget takes the peer away', async () => {
  await admin('cluster set encryption=on');
  await lab.try(3, 'systemctl poweroff');
  await lab.untilOff(3);
  await admin(`machine forget --yes ${cluster.at(3).id}`);
  await untilText(() => lab.sh(1, 'wg show muster0 peers | wc -l'), '1');
  await lab.boot(3);
  await untilText(() => lab.sh(3, 'ip route show table 7453'), /muster0/);
  await lab.sh(3, 'dpkg -r muster');
  expect(await lab.sh(3, tunnelTraces)).toBe('');
});
