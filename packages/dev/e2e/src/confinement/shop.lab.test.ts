// lab: 140 s, busy
// needs: postgresql haproxy root:trixie packaged-etcd
// suite: nightly
import { execSync } from 'node:child_process';
import { resolve } from 'node:path';
import { projectUserName } from '@muster/core/confinement/sandbox';
import { installation } from '@muster/lab/fixtures/fresh-machines';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, labSystems, untilText } from '@muster/lab/lab';

jest.setTimeout(300_000);

const units = resolve(import.meta.dirname, '../../../../../units');
const lab = new Lab();
const admin = (command: string): Promise<string> => lab.sh(1, `musterctl ${command}`);
const asDeployer = 'musterctl --cluster /root/ci';
const deployer = (command: string): Promise<string> => lab.sh(1, `${asDeployer} ${command}`);
const refusal = (command: string): Promise<string> => lab.sh(1, `! ${asDeployer} ${command} 2>&1`);

/** These lines bring the features that the example does not use. */
const more = `Check=exec test -w /var/cache/shop-worker -a ! -e /run/credstore
CheckStartSec=3min
[Service]
CacheDirectory=shop-worker`;

/** The lab's Debian 13 has no PostgreSQL. It gets that of this system, with the libraries it lacks. */
async function lendLibraries(): Promise<void> {
  const { pid } = await lab.machine(1);
  execSync(`for path in $(ldd /usr/lib/postgresql/*/bin/* | awk '/=> \\// { print $3 }' | sort -u)
    do test -e /proc/${pid}/root$path || cp $path /proc/${pid}/root$path; done`);
}

describe.each(labSystems)('a confined shop on %s', (system) => {
  beforeAll(async () => {
    // Debian 12's own etcd is too old for `init`.
    const etcd = execSync('../scripts/package --etcd', { cwd: units, encoding: 'utf8' }).trim();
    const binds = [units, etcd, '/usr/lib/postgresql', '/usr/share/postgresql'];
    await lab.up(1, { system, etcd: 0, binds });
    // A link would lead into /root, which the unit of etcd cannot see.
    await lab.sh(1, `${installation()}; cp -rL ${etcd} /usr/lib/muster`);
    await admin(`init --address ${(await lab.machine(1)).address}`);
    await lendLibraries();
    await admin(`start ${units}/proxy/proxy.service`);
    await admin(
      'limits set shop --connect any --memory 4G --cpus 4 --units 20 --ports 8030-8039 --hosts shop.example.com,shop.localhost',
    );
    const invitation = await admin('token create deployer shop-ci --project shop');
    await admin(`${/musterctl (login .*)/.exec(invitation)?.[1]} --directory /root/ci`);
    await lab.sh(1, `printf secret | ${asDeployer} credential set shop-db-password`);
    await lab.sh(1, `cp -r ${units}/shop /root; echo '${more}' >>/root/shop/shop-worker.service`);
    await deployer('apply --yes /root/shop');
  });
  afterAll(() => lab.down());

  test('an order goes through the route into the migrated database', async () => {
    const post = `http.request({ host: '127.0.0.1', method: 'POST', path: '/orders?product=Honey',
      headers: { host: 'shop.localhost' } }, (answer) => answer.pipe(process.stdout)).end()`;
    await untilText(() => lab.sh(1, `node -e "${post}"`), /^order \d/);
    const query = `/srv/shop-env psql -Atc 'SELECT DISTINCT product FROM orders'`;
    expect(await deployer(`run shop-db -- ${query}`)).toContain('Honey');
    expect(await lab.sh(1, 'cat /run/muster/port/* | grep -c ^PORT=803')).toBe('3');
  });

  test('the migration runs only once, without a privileged command', async () => {
    const shown = await lab.sh(1, 'systemctl start shop-migrate; systemctl show shop-migrate');
    expect(shown).toContain('ConditionResult=no');
    expect(shown).toMatch(/^ExecStartPreEx=.*muster-once/m);
    expect(shown).not.toContain('flags=privileged');
  });

  test('runs are in the sandbox, and there are at most two', async () => {
    const look = `sh -c 'test -t 0 && id -un; cat /proc/self/cgroup; ls /run /var/lib'`;
    const seen = await lab.sh(1, `script -qec "${asDeployer} run shop-db -- ${look}" /dev/null`);
    expect(seen).toContain(projectUserName('shop'));
    expect(seen).toContain('/confined.slice/confined-shop.slice/');
    expect(seen).not.toMatch(/credstore|dbus|dpkg/);
    const wait = `${asDeployer} run --nohup shop-db -- sleep infinity >/dev/null 2>&1 </dev/null &`;
    await lab.sh(1, `${wait} ${wait}`);
    await untilText(() => lab.sh(1, 'ls /run/systemd/system | grep -c ^muster-run'), '2');
    expect(await refusal('run shop-worker -- true')).toContain('shop has 2 runs');
    await deployer('run --stop shop-db');
  });

  test("a service has the project's name, an environment file and lines that take rights away", async () => {
    const unit = `[Service]
Type=oneshot
ExecStart=sh -c 'echo $WORD $(pwd) $(nice) >/var/lib/shop/seen'
EnvironmentFile=app.env
WorkingDirectory=/srv/shop-app/assets
StateDirectory=shop
StandardOutput=journal
Nice=10
MemoryDenyWriteExecute=yes
MemoryMax=64M
CPUQuota=50%
[X-Fleet]
Files=app:/srv/shop-app
Once=yes
`;
    await putFiles(lab, 1, { '/root/shop/shop.service': unit, '/root/shop/app.env': 'WORD=a\n' });
    await deployer('apply --yes /root/shop');
    const seen = await deployer('run shop.service -- cat /var/lib/shop/seen');
    expect(seen).toBe('a /srv/shop-app/assets 10');
  });

  test('what the host has with the prefix stays closed', async () => {
    await lab.sh(1, 'mkdir -p /etc/credstore; touch /etc/credstore/shop-db-password');
    expect(await refusal('run shop-db -- true')).toContain('has a secret shop-db-password');
    await lab.sh(1, 'mv /etc/credstore/shop-db-password /etc/systemd/system/shop-own.service');
    for (const command of ['journal shop-db', 'status shop-db', 'restart shop-worker'])
      expect(await refusal(command)).toContain('/shop-own.service of its own');
  });
});
