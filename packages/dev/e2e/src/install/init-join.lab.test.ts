// lab: 360 s, busy
// needs: etcdctl root:trixie
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { X509Certificate } from 'node:crypto';
import { askExampleWeb, putExampleWeb } from '@muster/lab/fixtures/example-web';
import { FreshMachines } from '@muster/lab/fixtures/fresh-machines';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { issueFirstServerCerts } from '@muster/trust/certificates';

jest.setTimeout(400_000);

// The tests follow one cluster from its first machine to its last, so each needs those before it.
const lab = new Lab();
const test = sequenceIn(lab);
let machines: FreshMachines;
let firstPid: string;
const worker = 4;
const tls = '/var/lib/muster/tls';

beforeAll(async () => {
  machines = await FreshMachines.up(lab, 4);
  // Only a machine with this group has a socket for readers.
  await lab.sh(3, 'groupadd -f muster-read');
});
afterAll(() => lab.down());

const pidOf = (machine: number, unit: string): Promise<string> =>
  lab.sh(machine, `systemctl show -P MainPID ${unit}`);
const ports = (machine: number): Promise<string> =>
  lab.sh(machine, `ss -Hltn | awk '{print $4}' | sort | xargs`);

/** Returns the exit status and the messages of a command. */
async function refusal(machine: number, command: string): Promise<string> {
  const { status, stderr } = await lab.try(machine, command);
  return `${status} ${stderr.trim()}`;
}

async function start(via: number, name: string, option: string): Promise<void> {
  const file = `/root/${name}.service`;
  await lab.sh(via, `printf '[X-Fleet]\\n${option}\\n' | cat /root/idle.service - >${file}`);
  await lab.sh(via, `musterctl start ${file}`);
}

async function serversKnownTo(machine: number): Promise<string> {
  const text = await lab.sh(machine, 'cat /var/lib/muster/membership.json');
  const { servers }: { servers: string[] } = JSON.parse(text);
  return [1, 2, 3, 4].filter((each) => servers.includes(machines.at(each).address)).join(' ');
}

/** Gives a server certificates that were issued some days ago. */
async function ageCertificates(server: number, days: number): Promise<void> {
  const stored = await machines.etcdctl(
    1,
    1,
    'get',
    '--print-value-only',
    '/muster.ca/authorities',
  );
  const { id, name: hostname, address } = machines.at(server);
  const { cert, etcd } = await issueFirstServerCerts(JSON.parse(stored), {
    key: await lab.sh(server, `cat ${tls}/key.pem`),
    machine: { id, hostname, address },
    now: Date.now() - days * 86_400_000,
  });
  await lab.try(server, `cat >${tls}/api-cert.pem`, cert);
  await lab.try(server, `cat >${tls}/etcd-cert.pem`, etcd?.cert);
}

test('init refuses what cannot work, and starts nothing', async () => {
  const config = '/etc/muster/musterd.yaml';
  await lab.sh(1, `mkdir /etc/muster; printf 'api:\\n  insecure: true\\n' >${config}`);
  expect(await refusal(1, 'musterctl init')).toContain(`1 error: ${config}:2: remove api.insecure`);
  await lab.sh(1, `rm ${config}`);
  expect(await refusal(1, `musterctl init --address ${machines.at(2).address}`)).toMatch(
    /^2 .* no IP address of this machine/,
  );
  expect(await refusal(1, 'setpriv --reuid 65534 musterctl init')).toMatch(/^1 .* needs root/);
  expect(await refusal(1, 'flock /run/muster/setup/musterd.lock musterctl init')).toMatch(
    /^1 error: another command such as init/,
  );
  expect(await ports(1)).toBe('');
});

test('init takes over the data of --dev, even if it is killed after each step', async () => {
  await lab.sh(
    1,
    'systemd-run -q --unit=dev -p Type=notify -p NotifyAccess=all -p KillMode=mixed musterd --dev',
  );
  await lab.sh(1, 'musterctl start /root/idle.service');
  firstPid = await pidOf(1, 'idle');
  expect(await refusal(1, 'musterctl init')).toMatch(/^1 .* stop it first/);
  await lab.sh(1, 'systemctl stop dev');

  expect(await machines.killAfterEachStep(1, 'musterctl init')).toContain('starting etcd');
  const { name, address } = machines.at(1);
  expect(await machines.init(1)).toContain(`${name} (${address}) is a cluster now.`);
  expect(await ports(1)).toBe(`${address}:7450 ${address}:7451 ${address}:7452`);
  expect(await lab.sh(1, 'musterctl list-units')).toMatch(/idle\.service.*running/);
  expect(await pidOf(1, 'idle')).toBe(firstPid);
  // The services of this lab cannot load rules, so the firewall is left undecided.
  expect(await lab.sh(1, 'musterctl cluster')).not.toContain('firewall=');
});

test('a worker joins and runs units, but cannot change the cluster', async () => {
  const { address } = machines.at(1);
  const foreign = `muster1_${'0'.repeat(64)}_${'0'.repeat(32)}`;
  expect(await refusal(worker, `musterctl join ${address} ${foreign}`)).toBe(
    `1 error: ${address} does not belong to the cluster of this token`,
  );
  const join = `echo ${machines.token('worker')} | musterctl join ${address} -`;
  expect(await lab.sh(worker, join)).toContain('is a worker now');
  expect(await lab.sh(worker, join)).toContain('is a worker already');
  expect(await refusal(worker, `musterctl join ${address} ${foreign}`)).toMatch(
    /^1 .* leave" first/,
  );
  expect(await refusal(worker, 'musterctl init')).toMatch(/^1 .* leave" first/);
  expect(await ports(worker)).toBe(`${machines.at(worker).address}:7450`);

  await start(1, 'work', 'MachineMetadata=muster-role=worker');
  expect(await lab.sh(1, 'musterctl status work')).toContain(await pidOf(worker, 'work'));
  expect(await refusal(worker, 'musterctl stop work')).toMatch(/^1 .*musterctl login/);
  expect(await refusal(1, 'musterctl leave --yes')).toMatch(/^1 .* the last server/);
});

test("a worker's certificate lets it write only its own records in etcd", async () => {
  const { id, address } = machines.at(1);
  const asWorker = (words: string): Promise<string> =>
    machines.etcdctl(worker, 1, ...words.split(' ')).catch(String);
  expect(await asWorker('get /muster/unit/work.service')).toContain('launched');
  const [member] = (await asWorker('member list')).split(',');
  for (const words of [
    ...['machine', 'told', 'loss', 'roster/departure'].map((kind) => `put /muster/${kind}/${id} x`),
    `put /muster/state/${id}/idle.service x`,
    'put /muster/leader x',
    'put /muster/roster/servers x',
    'del /muster/unit/idle.service',
    'get --prefix /muster.ca/',
    `member add x --learner --peer-urls https://${machines.at(worker).address}:7452`,
    `member remove ${member}`,
    'auth disable',
  ]) {
    expect([words, await asWorker(words)]).toEqual([
      words,
      expect.stringContaining('permission denied'),
    ]);
  }
  const askPeerPort = `cd ${tls}; node -e "
    const [ca, cert, key] = ['etcd-ca', 'etcd-cert', 'key'].map((n) => fs.readFileSync(n + '.pem'));
    https.get('https://${address}:7452/members', { ca, cert, key, agent: false }, (answer) =>
      console.log(answer.resume().statusCode)).on('error', () => console.log('refused'))"`;
  expect([await lab.sh(1, askPeerPort), await lab.sh(worker, askPeerPort)]).toEqual([
    '200',
    'refused',
  ]);
});

test('the second server learns, three vote, and the worker hears of them without a restart', async () => {
  const pid = await pidOf(worker, 'musterd');
  const join = machines.joinCommand('server');
  expect(await machines.killAfterEachStep(2, join)).toContain('saving the certificates');
  expect(await lab.sh(2, join)).toContain('gets a vote when there is a third server');
  expect(await machines.members(1)).toBe('1 (2)');
  expect(await lab.sh(3, machines.joinCommand('server', 2))).toContain('3 servers have a vote');
  expect(await machines.members(3)).toBe('1 2 3');
  await untilText(() => serversKnownTo(worker), '1 2 3');

  await lab.sh(1, 'systemctl stop muster-etcd');
  await start(2, 'more', 'PreferMetadata=muster-role=worker');
  expect(await pidOf(worker, 'more')).not.toBe('0');
  expect(await pidOf(worker, 'musterd')).toBe(pid);
  expect(await refusal(3, 'musterctl leave --yes')).toMatch(
    /^1 .* does not answer, so this one is needed/,
  );
});

test('with two of three servers down, changes fail until one is back', async () => {
  await lab.sh(2, 'systemctl kill -s STOP muster-etcd');
  const change = `musterctl --timeout 2 submit /root/idle.service --replace`;
  expect(await refusal(3, change)).toMatch(/^3 /);
  await lab.sh(2, 'systemctl kill -s CONT muster-etcd');
  await untilText(() => refusal(3, change), /^0 /);
  await lab.sh(1, 'systemctl start muster-etcd');
  await untilText(() => machines.members(1), '1 2 3');
  expect(await pidOf(1, 'idle')).toBe(firstPid);
});

test('the example runs on servers and on the worker, and a reader gets none of its files', async () => {
  await putExampleWeb(lab, 2);
  await lab.sh(2, "musterctl start '/srv/example/web@{1..4}'");
  for (const machine of [1, 2, 3, worker]) {
    expect(await askExampleWeb(lab, machine)).toMatch(/^web@\d on \S+$/);
  }
  await untilText(() => lab.sh(1, 'musterctl files --no-legend --fields keepers'), '3 of 3');
  const digest = await lab.sh(1, 'musterctl files -o name');
  const statusAt = (socket: string): Promise<string> =>
    lab.sh(
      3,
      `node -e "http.get({ socketPath: '/run/muster/${socket}', path: '/v1/trees/${digest}/manifest' },
        (answer) => console.log(answer.resume().statusCode))"`,
    );
  expect([await statusAt('muster.sock'), await statusAt('read.sock')]).toEqual(['200', '403']);
  await lab.sh(1, "musterctl destroy 'web@*'");
});

test('certificates are renewed after half a year; an expired one needs a new join', async () => {
  const daysLeft = async (port: number): Promise<string> => {
    const ask = `openssl s_client -connect ${machines.at(2).address}:${port} </dev/null || true`;
    const { validTo } = new X509Certificate(await lab.net('sh', '-c', ask));
    return String(Math.round((Date.parse(validTo) - Date.now()) / 86_400_000));
  };
  await ageCertificates(2, 200);
  expect(await daysLeft(7451)).toBe('165');
  // musterd looks at its certificate when it starts, and then once an hour.
  await lab.sh(2, 'systemctl restart musterd');
  const pids = await pidOf(2, 'musterd muster-etcd');
  for (const port of [7450, 7451, 7452]) await untilText(() => daysLeft(port), '365');
  expect(await pidOf(2, 'musterd muster-etcd')).toBe(pids);

  await ageCertificates(2, 400);
  await lab.sh(2, 'systemctl restart musterd');
  expect(await refusal(2, 'musterctl list-units')).toMatch(
    /^3 .* expired on .* musterctl join again/,
  );
  expect(await lab.sh(2, machines.joinCommand('server'))).toContain('is a server now. 3 servers');
});

test('a worker hands its units over when it shuts down, and is back after the boot', async () => {
  await lab.try(worker, 'systemctl poweroff');
  await lab.untilOff(worker);
  expect(await machines.etcdctl(1, 1, 'get', `/muster/loss/${machines.at(worker).id}`)).toContain(
    'hasShutDown',
  );
  await lab.boot(worker);
  await untilText(() => pidOf(worker, 'work'), /^[1-9]/);
});

test('a server and a worker are rebooted and checked in turn', async () => {
  const names = [2, worker].map((machine) => machines.at(machine).name);
  await lab.sh(1, 'musterctl updates set settle=1s');
  const { status, stdout, stderr } = await lab.try(
    1,
    `musterctl --timeout 100 reboot ${names.join(' ')}`,
  );
  expect(`${status} ${stdout}${stderr}`).toMatch(/^0 [^]*has rebooted[^]*has rebooted/);
});

test('etcd refuses a revoked worker until it joins again', async () => {
  await lab.sh(1, `musterctl certificate revoke --yes ${machines.at(worker).id}`);
  await expect(machines.etcdctl(worker, 1, 'get', '/muster/cluster')).rejects.toThrow('denied');
  await lab.sh(worker, 'systemctl restart musterd');
  await untilText(() => lab.sh(worker, 'journalctl -u musterd -n 30'), /revoked or removed/);
  expect(await lab.sh(worker, machines.joinCommand('worker'))).toContain('is a worker now');
});

test('a reinstalled server takes the place of the old one, which can be forgotten', async () => {
  await lab.sh(3, `systemctl disable musterd muster-etcd; echo ${'3'.repeat(32)} >/etc/machine-id`);
  await lab.kill(3);
  await lab.boot(3);
  expect(await refusal(3, 'musterd')).toMatch(/^2 .* leave --force/);
  await lab.sh(3, 'rm -r /var/lib/muster');
  await untilText(() => refusal(3, machines.joinCommand('server')), /^0 /);
  expect(await lab.sh(1, `musterctl machine forget --yes ${machines.at(3).id}`)).toContain(
    'is removed',
  );
  await untilText(
    async () => String((await machines.etcdctl(1, 1, 'user', 'list')).includes(machines.at(3).id)),
    'false',
  );
  expect(await machines.members(3)).toBe('1 2 3');
});

test('a server whose data was deleted copies it again, even the first one', async () => {
  await lab.sh(
    1,
    'systemctl stop muster-etcd; rm -r /var/lib/muster/etcd/data; systemctl start muster-etcd; systemctl restart musterd',
  );
  await untilText(() => machines.members(1), '1 2 3');
  await lab.sh(1, 'rm -r /var/lib/muster/etcd.old');
});

test('a server with damaged data leaves and copies it from the others', async () => {
  await lab.sh(2, 'systemctl stop muster-etcd; echo x >/var/lib/muster/etcd/data/member/snap/db');
  await lab.sh(2, 'musterctl leave --force');
  expect(await machines.members(1)).toBe('1 3');
  expect(await lab.sh(2, machines.joinCommand('server'))).toContain('3 servers have a vote');
  expect(await pidOf(1, 'idle')).toBe(firstPid);
});

test('a worker leaves, even if that is killed after each step', async () => {
  const { id } = machines.at(worker);
  expect(await machines.killAfterEachStep(worker, 'musterctl leave')).toContain('stopping musterd');
  expect(await pidOf(worker, 'work')).toBe('0');
  expect(await lab.sh(worker, 'ls /var/lib/muster')).toBe('musterd.lock');
  expect(await ports(worker)).toBe('');
  expect(await machines.etcdctl(1, 1, 'user', 'list')).not.toContain(id);
  const keys = await machines.etcdctl(1, 1, 'get', '--prefix', '--keys-only', '/muster/');
  // `told` ends with its lease, some seconds later.
  const left = keys.split('\n').filter((key) => key.includes(id) && !key.includes('/told/'));
  expect(left).toEqual([`/muster/certificate/${id}`]);
});

test('the first server leaves after a question, and its units move', async () => {
  expect(await refusal(1, 'musterctl leave')).toMatch(/^2 Only .* Both will be needed/);
  await lab.sh(1, 'musterctl leave --yes');
  expect(await lab.sh(1, 'ls /var/lib/muster')).toBe('musterd.lock');
  expect(await machines.members(2)).toBe('2 3');
  expect(await lab.sh(2, 'musterctl list-units')).toMatch(/idle\.service.*running/);
  await untilText(() => serversKnownTo(3), '2 3');
});

test('a revoked server loses its lead and its vote, and keeps its data when it leaves', async () => {
  const leader = await machines.etcdctl(2, 2, 'get', '/muster/leader');
  const [out, id, other] = leader.includes(machines.at(2).id)
    ? [2, machines.at(2).id, 3]
    : [3, '3'.repeat(32), 2];
  await lab.sh(other, `musterctl certificate revoke --yes ${id}`);
  await untilText(() => machines.members(other), String(other));
  await untilText(() => lab.sh(other, 'musterctl list-machines --no-legend | wc -l'), '1');
  expect(await refusal(out, 'musterctl leave --yes')).toContain('--force');
  expect(await lab.sh(out, 'musterctl leave --force')).toContain('etcd.old');
});
