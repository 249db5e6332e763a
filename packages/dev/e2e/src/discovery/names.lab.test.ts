// lab: 50 s, busy
// needs: caddy nginx
import { Cluster, sleeper } from '@muster/lab/cluster';
import { interruptWrites } from '@muster/lab/fixtures/interrupted-writes';
import { failuresOf } from '@muster/lab/fixtures/name-clients';
import { examples, NamedService } from '@muster/lab/fixtures/named-service';
import { untilPrinted } from '@muster/lab/fixtures/podman-cluster';
import { Lab } from '@muster/lab/lab';

jest.setTimeout(300_000);

const lab = new Lab();
let cluster: Cluster;
let web: NamedService;

/** The proxies of units/names, which run on machines 1 and 2. */
const proxies = {
  caddy: { host: '127.0.0.1', port: 80, headers: { host: 'shop.example.com' } },
  nginx: { host: '127.0.0.1', port: 8000 },
};

beforeAll(async () => {
  cluster = await Cluster.up(5, { binds: [examples] }, lab);
  // On a busy computer, clients that do not wait for answers overload the service until all time out.
  web = new NamedService(cluster, { maxOpenAttempts: 1 });
  await Promise.all([web.launch(), lab.sh(1, `musterctl apply --yes ${examples}/names`)]);
  for (const machine of [1, 2]) {
    await untilPrinted(lab, machine, 'grep -c web.muster /etc/hosts', '1');
    await lab.sh(
      machine,
      `cp ${examples}/names/Caddyfile /etc/caddy && rm -f /etc/nginx/sites-enabled/* &&
       cp ${examples}/names/nginx-site /etc/nginx/sites-enabled && systemctl start caddy nginx`,
    );
  }
  await Promise.all(web.machines.map((each) => web.clients.start(each, each <= 2 ? proxies : {})));
});
afterAll(() => lab.down());

test('no connection fails during a drain, with glibc, Go, Caddy and nginx', async () => {
  expect(failuresOf(await web.drain())).toEqual([]);
});

test('the local entry follows the database, and a name ends with its unit [nightly]', async () => {
  const ask = 'timeout 2 bash -c "cat </dev/tcp/127.0.0.1/15432"';
  const serve = `node -e "require('net').createServer((s) => s.end('%H')).listen(5432)"`;
  for (const machine of [4, 5]) {
    const { id, name } = cluster.at(machine);
    const file = `[Service]\nExecStart=${serve}\n[X-Fleet]\nPorts=5432\nMachineID=${id}\n`;
    await cluster.launch([{ name: 'db.service', file }]);
    await untilPrinted(lab, 3, ask, name);
    expect(await lab.sh(3, 'getent hosts db.muster')).toContain(` ${name}.machine.muster `);
    await cluster.destroy(['db.service']);
    await untilPrinted(lab, 3, 'grep db.muster /etc/hosts || true', '');
  }
});

test('no lookup fails and no file is written while musterd and etcd stop and start [nightly]', async () => {
  const files = (): Promise<string[]> =>
    Promise.all(web.machines.map((machine) => lab.sh(machine, 'stat -c "%i %y" /etc/hosts')));
  const machine = await web.untilReached();
  const before = await files();
  expect(failuresOf(await web.outage(() => web.clients.untilAnswered(machine)))).toEqual([]);
  expect(await files()).toEqual(before);
});

test("the operator's lines stay the same bytes when musterd is killed while it writes [nightly]", async () => {
  expect((await interruptWrites(lab, 5, 3)).faults).toEqual([]);
});

test('after a power cut all clients find the new copy, and a sticky unit waits for its data [nightly]', async () => {
  const { id, name, address } = cluster.at(await web.untilReached());
  await (await cluster.api()).patchMetadata(id, { data: 'yes' });
  await cluster.launch([sleeper('db.service', 'Sticky=yes\nPorts=5432\nPreferMetadata=data=yes')]);
  const { machine } = await web.powerCut();
  const via = machine === 1 ? 2 : 1;
  expect((await lab.musterctl(['explain', 'db'], via)).stdout).toContain(`data are on ${name}`);
  expect(await cluster.running(['db.service'])).toEqual([]);
  expect(await lab.sh(via, 'getent hosts db.muster')).toContain(address);
  await lab.boot(machine);
  await cluster.settled();
  await cluster.waitForActive('db.service', [machine], 30_000, via);
  const lookup = 'getent hosts web.muster localhost';
  // If web has moved to `via`, its address is also machine.muster there, and only there.
  const expected = (await lab.sh(via, lookup)).replace(/ machine\.muster$/m, '');
  await untilPrinted(lab, machine, lookup, expected);
});
