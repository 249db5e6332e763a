// lab: 60 s
// needs: nft root:trixie packaged-etcd
import { execSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { installation } from '@muster/lab/fixtures/fresh-machines';
import { Lab, labSystems, untilText } from '@muster/lab/lab';

jest.setTimeout(300_000);

const lab = new Lab();
const probe = '/usr/local/bin/probe';
const quota = '--memory 1G --cpus 4 --units 5 --machines muster-role=server';
/** The ports of the project `db`, of `my-shop`, and of a service without limits. */
const [foreign, granted, own, unowned] = [8000, 8001, 8100, 6379];
/** That service also has this port, from the range in which the kernel chooses. */
const ofClients = 60_999;
const state = '/var/lib/private/my-shop-state';
const admin = (command: string): Promise<string> => lab.sh(1, `musterctl ${command}`);
const tables = (machine: number) =>
  lab.sh(machine, 'nft list tables | cut -d" " -f3 | sort | xargs');
const pids = () => lab.sh(1, 'systemctl show -P MainPID my-shop-web db-main | xargs');
let second = '';
let joinCommand = '';

const put = (path: string, text: string): string => `cat >${path} <<'END'\n${text}\nEND\n`;
const service = (command: string, more = ''): string =>
  `[Service]\nExecStart=${command}\nMemoryMax=64M\nCPUQuota=30%\n${more}`;

function machineSetup(machine: number, etcd: string): string {
  const echo = `[Service]\nExecStart=${probe} serve ${foreign} ${granted} ${own} ${unowned} ${ofClients} 80`;
  return `${installation()}; cp -rL ${etcd} /usr/lib/muster
    ${put(probe, readFileSync(`${import.meta.dirname}/isolation-probe.sh`, 'utf8'))} chmod +x ${probe}
    ${put('/etc/systemd/system/echo.service', echo)} systemctl start echo
    ip address add fd57::${machine}/64 dev eth0 nodad
    nft add table inet other
    mkdir -p /etc/muster; echo '{ machine: { ttl: 40s }, agent: { offline: 1s } }' >/etc/muster/musterd.yaml`;
}

function projectFiles(): string {
  const inState = 'StateDirectory=my-shop-state';
  const check = `[X-Fleet]\nSticky=no\nShareData=/var/lib/my-shop-state\nCheck=exec ${probe} check tcp/::1/${foreign}\nCheckIntervalSec=1s\nCheckTimeoutSec=20s\nMinReadySec=0`;
  const watch = `${probe} watch tcp/127.0.0.1/${foreign} tcp/${second}/${own}`;
  const files = {
    'my-shop/my-shop-web.service': service(watch, `${inState}\n${check}`),
    'my-shop/my-shop-in.socket': `[Socket]
ListenDatagram=127.0.0.1:8101\nListenDatagram=[::1]:8102\nListenStream=127.0.0.1:8103\nListenStream=[::1]:8104`,
    'my-shop/my-shop-in.service': service(`${probe} socket ${foreign} ${own}`, inState),
    'db/db-main.service': service('/bin/sleep infinity', '[X-Fleet]\nMinReadySec=0'),
    'edge/edge-main.service': service('/bin/sleep infinity', '[X-Fleet]\nMinReadySec=0'),
  };
  const puts = Object.entries(files).map(([name, text]) => put(`/root/${name}`, text));
  return `mkdir /root/my-shop /root/db /root/edge\n${puts.join('')}`;
}

/** Expects these results from a run in the unit. */
async function expectVerdicts(unit: string, expected: Record<string, string>): Promise<void> {
  const targets = Object.keys(expected);
  const seen = (await admin(`run ${unit} -- ${probe} try ${targets.join(' ')}`)).split(' ');
  expect(Object.fromEntries(targets.map((target, i) => [target, seen[i]]))).toEqual(expected);
}

/** Waits for some more attempts of the service, and returns all results that it ever had. */
async function watched(): Promise<string> {
  const count = `$(cat ${state}/watch | wc -l)`;
  const more = `n=${count}; until [ ${count} -gt $((n + 3)) ]; do sleep 0.1; done`;
  return lab.sh(1, `timeout 120 sh -c '${more}' && sort -u ${state}/watch`);
}

describe.each(labSystems)('network isolation on %s', (system) => {
  beforeAll(async () => {
    const cwd = resolve(import.meta.dirname, '../../../../..');
    const etcd = execSync('scripts/package --etcd', { cwd, encoding: 'utf8' }).trim();
    await lab.up(2, { system, etcd: 0, binds: [etcd], netAdmin: true });
    await Promise.all([1, 2].map((machine) => lab.sh(machine, machineSetup(machine, etcd))));
    const first = (await lab.machine(1)).address;
    second = (await lab.machine(2)).address;
    const tokens = (await admin(`init --address ${first}`)).match(/muster1_\w+/g);
    joinCommand = `musterctl join ${first} ${tokens?.[1]}`;
    // Isolation has to work without the firewall, which would refuse a machine that lacks nft.
    await admin('cluster set firewall=off');
    await admin('cluster set rebalance=manual');
    await admin(`limits set db ${quota} --ports 8000-8009 --connect any`);
    await lab.sh(1, `${projectFiles()} musterctl apply --yes --project db /root/db`);
  });
  afterAll(() => lab.down());

  test('an isolated project reaches only its ports from its first start, and an open one all', async () => {
    expect(await tables(1)).toBe('other');
    await admin(`limits set my-shop ${quota} --ports 8100-8109 --connect ${granted}`);
    await admin('apply --yes --project my-shop /root/my-shop');
    const addresses = ['127.0.0.1', '::1', second, 'fd57::2'];
    const at = (port: number, verdict: string) =>
      addresses.flatMap((address) =>
        ['tcp', 'udp'].map((protocol) => [`${protocol}/${address}/${port}`, verdict]),
      );
    await expectVerdicts('my-shop-web', {
      ...Object.fromEntries([own, granted, 80].flatMap((port) => at(port, 'open'))),
      ...Object.fromEntries(at(foreign, 'refused')),
      [`tcp/::1/${unowned}`]: 'refused',
      [`tcp/::1/${ofClients}`]: 'refused',
      [`tcp/127.0.0.1/${ofClients}`]: 'refused',
      // The second machine is still outside the cluster.
      ...Object.fromEntries(at(foreign, 'open').slice(4)),
      [`tcp/${second}/${unowned}`]: 'open',
    });
    await expectVerdicts(
      'db-main',
      Object.fromEntries([...at(own, 'open'), ...at(unowned, 'open')]),
    );
    await lab.sh(1, `${probe} try tcp/::1/8104`);
    const ofSockets = ['udp4', 'udp6', 'tcp4', 'tcp6'].map((kind) => `${kind} refused open`);
    await untilText(() => lab.sh(1, `cat ${state}/socket`), ofSockets.join('\n'));
    for (const target of ['127.0.0.1/8103', '::1/8104'])
      expect(await lab.sh(1, `timeout 60 bash -c 'cat </dev/tcp/${target}'`)).toBe('hello');
    expect(await lab.sh(1, `sort -u ${state}/check`)).toBe('refused');
    expect(await watched()).toBe('refused');
    const unknown = `systemd-run -q --pipe --slice confined-new.slice ${probe} try tcp/::1/${own}`;
    expect(await lab.sh(1, unknown)).toBe('refused');
    expect(await lab.sh(1, 'nft list counter inet muster refused-my-shop')).toMatch(
      /packets [1-9]/,
    );
  });

  test("a deployer's build is isolated too, and its links lead nowhere", async () => {
    const cache = '/var/cache/private/muster-build/my-site_*';
    const deployer = (command: string) =>
      admin(`--as-deployer my-site ${command} 2>&1; echo status $?`);
    const build = async (script: string): Promise<string> => {
      await lab.sh(1, put('/root/site/build.sh', script));
      return deployer('apply --yes /root/site/units');
    };
    const settings = 'project: my-site\nbuild: { command: sh build.sh, variables: [PUBLIC] }';
    const unit = service(
      '/bin/sleep infinity',
      '[X-Fleet]\nMinReadySec=0\nFiles=../dist:/srv/site',
    );
    await lab.sh(
      1,
      `mkdir -p /root/site/units; install -d -m 700 /opt/closed; echo canary >/opt/closed/key
      ln -s /opt/closed/key /root/site/key
      ${put('/root/site/units/muster.yaml', settings)}${put('/root/site/units/my-site-web.service', unit)}`,
    );
    await admin(`limits set my-site ${quota} --connect ${granted}`);
    await deployer('env set my-site PUBLIC=shown PASSWORD=canary');

    const first =
      await build(`echo $(${probe} try tcp/::1/${granted} tcp/::1/${foreign}) $(${probe} self) $PUBLIC $PASSWORD
      cat key /run/credstore/*; mkdir dist; cp -P key dist; ln -s /opt/closed $BUILD_CACHE/link`);
    expect(first).toMatch(/up to 1G of memory[^]*open refused open open shown\n[^]*status 0$/);
    expect(await deployer('apply --yes /root/site/units')).toMatch(/^Project.*\nNothing to do/);
    expect(await admin('plan /root/site/units')).toContain('Nothing to do');

    const again = await build(
      'cat $BUILD_CACHE/link/key; touch $BUILD_CACHE/link/new; ln -s /opt/closed dist',
    );
    expect(again).toMatch(/dist is a link out of the build.*\nstatus 1$/);
    expect(first + again).not.toContain('canary');
    expect(await lab.sh(1, 'musterctl status; musterctl list-unit-files')).not.toContain('build_');

    await admin(`preview enable my-site ${quota} --ports 9100-9119 --hosts site.test`);
    await lab.sh(
      1,
      put('/root/site/build.sh', 'echo sees $(ls $BUILD_CACHE/../..) $PUBLIC | tee dist'),
    );
    const preview = '--as-deployer previews-my-site apply --yes --env pr7 /root/site/units 2>&1';
    expect(await admin(preview)).toContain('sees pr7-my-site_0\n');
    expect(await deployer('plan /root/site/units')).toContain('will be built');
    await admin('preview remove --yes pr7-my-site');
    const token = await admin("token list | awk '/previews-my-site/ { print $1 }'");
    await admin(`token revoke ${token}`);
    await admin('limits remove previews-my-site');

    expect(await deployer('destroy --yes --project my-site')).toMatch(/status 0$/);
    expect(
      await lab.sh(
        1,
        `ls -A ${cache}; grep -rl canary /var/lib/muster/files; stat -c '%U %n' /opt/closed/*`,
      ),
    ).toBe('root /opt/closed/key');
    await admin('limits remove my-site');
  });

  test('a machine that joins is covered, and gets no isolated unit while it lacks nft [nightly]', async () => {
    await lab.sh(2, `mv /usr/sbin/nft /usr/sbin/nft.away; ${joinCommand}`);
    await expectVerdicts('my-shop-web', {
      [`tcp/${second}/${unowned}`]: 'refused',
      [`udp/fd57::2/${foreign}`]: 'refused',
    });
    await admin("limits set my-shop --machines ''");
    await untilText(
      () => admin('explain --full my-shop-web'),
      /cannot enforce --connect .* nft is missing/,
    );
    await lab.sh(2, 'mv /usr/sbin/nft.away /usr/sbin/nft');
  });

  test("a worker isolates its units, and the server's metrics count refusals [nightly]", async () => {
    await untilText(() => tables(2), 'muster muster-owned other');
    await admin(`limits set edge ${quota.replace('server', 'worker')} --connect ${granted}`);
    await admin('apply --yes --project edge /root/edge');
    expect(await lab.sh(2, 'systemctl show -P ActiveState edge-main')).toBe('active');
    await expectVerdicts('edge-main', {
      [`tcp/fd57::1/${granted}`]: 'open',
      [`tcp/fd57::1/${foreign}`]: 'refused',
      [`tcp/127.0.0.1/${unowned}`]: 'refused',
    });
    await admin('destroy --yes --project edge');
    const scrape = `node -e "http.get({ socketPath: '/run/muster/muster.sock', path: '/metrics' }, (answer) => answer.pipe(process.stdout))"`;
    await untilText(
      () => lab.sh(1, scrape),
      /^muster_project_refused_connections_total\{project="my-shop"\} [1-9]/m,
    );
  });

  test('changes, a flush and the end of the owner open nothing, and cut or restart nothing [nightly]', async () => {
    const before = await pids();
    await admin('limits set db --connect none');
    await expectVerdicts('db-main', { [`tcp/::1/${own}`]: 'refused' });
    await lab.sh(1, 'systemctl stop musterd muster-isolation');
    expect([await tables(1), await watched()]).toEqual(['muster other', 'refused']);
    await lab.sh(1, 'systemctl start muster-isolation; nft flush ruleset');
    expect([await tables(1), await watched()]).toEqual(['muster-owned', 'refused']);
    await lab.sh(1, 'systemctl start musterd');
    await admin('limits set db --connect any');
    await expectVerdicts('db-main', { [`tcp/::1/${own}`]: 'open' });
    await lab.sh(1, 'systemctl kill -s KILL muster-isolation; ! systemctl restart confined.slice');
    await untilText(() => tables(1), 'muster muster-owned');
    await lab.sh(1, 'nft flush table inet muster');
    await untilText(() => lab.sh(1, 'nft list chain inet muster output'), /goto confined/);
    expect([await watched(), await pids()]).toEqual(['refused', before]);
  });

  test('leave removes the tables, and a boot without etcd loads them before the units [nightly]', async () => {
    await lab.sh(2, 'musterctl leave');
    expect(await tables(2)).toBe('other');
    await lab.sh(1, 'ln -sf /dev/null /etc/systemd/system/muster-etcd.service');
    await lab.kill(1);
    await lab.boot(1);
    expect(await watched()).toBe('refused');
    expect(await lab.sh(1, 'systemctl show -P ActiveState muster-etcd')).toBe('inactive');
  });
});
