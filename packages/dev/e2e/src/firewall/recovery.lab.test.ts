// lab: 240 s
// needs: root:ha deb curl
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { resolve } from 'node:path';
import { listeningPorts, portsOpenToOutsider } from '@muster/lab/fixtures/outsider';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { PostgresLab, postgresExample } from '@muster/lab/fixtures/postgres';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

// Three servers with the firewall that `init` has turned on.

jest.setTimeout(1_200_000);

const lab = new Lab();
const test = sequenceIn(lab);
const units = resolve(import.meta.dirname, '../../../../../units');
const addresses = new Map<number, string>();
let pg: PostgresLab;

const at = (machine: number): string => addresses.get(machine) ?? pg.cluster.at(machine).address;
const untilVoting = (via: number) =>
  untilText(() => lab.sh(via, 'musterctl servers'), /3 servers vote, 3 answer/);

async function expectClosed(ofEtcd = ''): Promise<void> {
  for (const machine of [1, 2, 3]) {
    const open = async () => (await portsOpenToOutsider(lab, at(machine), [7451, 7452])).join();
    await untilText(open, ofEtcd);
  }
}

afterAll(() => lab.down());

test('replicated PostgreSQL hands over, and outsiders reach none of its ports', async () => {
  pg = await PostgresLab.up(lab, 3, { ...longLease, servers: 3, binds: [units] });
  const ports = [8008, 8379, 8380, 8432, 8433];
  expect(await listeningPorts(lab, 1)).toEqual(expect.arrayContaining(ports));
  expect(await portsOpenToOutsider(lab, at(1), ports)).toEqual([]);
  await pg.untilHealthy();
  const old = await pg.primary();
  await pg.sh(`musterctl restart ${await pg.instanceOn(old, 'pg-db@')}`);
  await pg.untilWritten();
  await pg.untilHealthy();
  expect(await pg.primary()).not.toBe(old);
  expect((await pg.audit()).lost).toEqual([]);
  expect(await portsOpenToOutsider(lab, at(old), ports)).toEqual([]);
});

test('a container reaches the primary with its DATABASE_URL', async () => {
  // The container has the machine's programs in place of an image.
  for (const machine of [1, 2, 3])
    await lab.sh(machine, 'mkdir -p /srv/root/etc; cp -P /bin /lib* /srv/root');
  await putFiles(lab, 1, {
    '/root/shop/shop-app.container': `[Container]
Rootfs=/srv/root
Volume=/usr:/usr:ro
Exec=/bin/sleep infinity
StopSignal=SIGKILL
PodmanArgs=$MUSTER_PODMAN_ENV
[Service]
EnvironmentFile=-/run/credstore/shop-env
[X-Fleet]
Sticky=no
`,
  });
  await pg.sh(`${postgresExample}/set-url shop; musterctl apply --yes --project shop shop`);
  const psql =
    '/usr/lib/postgresql/*/bin/psql "$DATABASE_URL" -Atc "SELECT user, pg_is_in_recovery()"';
  expect(await pg.sh(`musterctl exec shop-app -- /bin/sh -c '${psql}'`)).toBe('shop|f');
  await pg.sh('musterctl destroy --yes --project shop');
  await pg.sh('musterctl destroy writer; musterctl destroy --yes --project pg');
});

test('one machine has the floating address, at which only the proxy answers', async () => {
  const address = at(1).replace(/\d+$/, '250');
  await pg.sh(`cp -r ${units}/floating-ip /root; cd /root/floating-ip
    sed -i 's|ADDRESS=$|&${address}|' floating-ip.service; sed -i s/=80s/=1s/ proxy.service.d/*
    musterctl apply --yes --project proxy ${units}/proxy .`);
  await untilText(async () => (await portsOpenToOutsider(lab, address, [80, 7452])).join(), '80');
  const shown = await Promise.all(
    [1, 2, 3].map((each) => lab.sh(each, `ip address show to ${address}`)),
  );
  expect(shown.filter((text) => text !== '')).toHaveLength(1);
  await pg.sh('musterctl destroy --yes --project proxy');
});

test('set-address works after two of three servers have moved', async () => {
  for (const machine of [2, 3]) addresses.set(machine, at(1).replace(/\d+$/, `7${machine}`));
  await Promise.all([2, 3].map((machine) => lab.changeAddress(machine, at(machine))));
  for (const machine of [2, 3]) await lab.sh(machine, 'musterctl set-address --yes');
  await untilVoting(1);
  await expectClosed();
});

test('recover works, and the other servers join again', async () => {
  await lab.sh(1, 'musterctl backup /root/backup');
  for (const machine of [2, 3]) await lab.sh(machine, 'systemctl stop musterd muster-etcd');
  await lab.sh(1, 'musterctl recover --yes');
  for (const machine of [2, 3]) await lab.sh(machine, `musterctl join --yes ${at(1)}`);
  await untilVoting(1);
  await lab.sh(1, 'musterctl accept --yes');
  await expectClosed();
});

test('a restore works, and the other servers join again', async () => {
  await lab.sh(1, 'musterctl restore --force --yes /root/backup');
  for (const machine of [2, 3]) await lab.sh(machine, `musterctl join --yes ${at(1)}`);
  await untilVoting(1);
  await expectClosed('7451');
  expect(await lab.sh(1, 'musterctl accept --yes; musterctl cluster')).toContain('firewall=on');
  await expectClosed();
});
