// lab: 200 s
// needs: etcdctl root:trixie
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { FreshMachines } from '@muster/lab/fixtures/fresh-machines';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(300_000);

const lab = new Lab();
const test = sequenceIn(lab);
let machines: FreshMachines;
beforeAll(async () => {
  machines = await FreshMachines.up(lab, 2, 1);
});
afterAll(() => lab.down());

const onBoth = (command: string): Promise<string[]> =>
  Promise.all([1, 2].map((machine) => lab.sh(machine, command)));
const pids = (): Promise<string[]> => onBoth('systemctl show -P MainPID all.service');

test('a cluster that was set up by hand moves with init --etcd, and its units run on', async () => {
  const [endpoint] = (await lab.status()).endpoints;
  const config = '/etc/muster/musterd.yaml';
  await onBoth(`mkdir /etc/muster; echo 'etcd: { endpoints: ["${endpoint}"] }' >${config}
    printf '[X-Fleet]\\nGlobal=true\\n' | cat /root/idle.service - >/root/all.service
    systemctl start musterd`);
  await lab.sh(1, 'musterctl start /root/all.service');
  const before = await untilText(async () => (await pids()).join(), /^[1-9]\d*,[1-9]/);

  await onBoth(`rm ${config}`);
  expect((await lab.try(1, 'musterctl init')).stderr).toContain('name its etcd with --etcd');
  expect(JSON.parse(await machines.init(1, `--etcd ${endpoint} -o json`))).toEqual({
    result: 'done',
    machine: machines.at(1).id,
    hostname: machines.at(1).name,
    role: 'server',
    address: machines.at(1).address,
    tokens: { server: machines.token('server'), worker: null, expiresAt: expect.any(Number) },
  });
  expect((await lab.try(2, `musterctl init --etcd ${endpoint}`)).stderr).toContain(
    '"musterctl join" here',
  );
  expect(await lab.sh(2, machines.joinCommand('server'))).toContain('is a server now');
  expect(await lab.sh(1, `musterctl journal --machine ${machines.at(2).id} all`)).toContain(
    'Started',
  );
  expect((await pids()).join()).toBe(before);

  await lab.sh(1, 'musterctl leave');
  await lab.sh(2, 'musterctl leave --yes');
  expect(await pids()).toEqual(['0', '0']);
  expect(
    await lab.net('etcdctl', `--endpoints=${endpoint}`, 'get', '--prefix', '/muster.ca/'),
  ).toBe('');
});

test('join --wait waits for a server', async () => {
  await machines.init(1);
  await lab.sh(1, 'musterctl start /root/idle.service; systemctl stop musterd');
  const joined = lab.sh(2, `${machines.joinCommand('server')} --wait 1m 2>/root/notes`);
  await untilText(() => lab.sh(2, 'cat /root/notes'), /^waiting: /);
  await lab.sh(1, 'systemctl start musterd');
  expect(await joined).toContain('is a server now');
});

test('a backup is restored on the learner as the manual says, and the other server copies it', async () => {
  const manual = readFileSync(
    resolve(import.meta.dirname, '../../../../../docs/internals/recovery.md'),
    'utf8',
  );
  const restore = manual.split(/```(?:sh)?/).find((block) => block.includes('mv "$ETCD_DATA_DIR"'));
  const { pid, address } = machines.at(2);
  await machines.etcdctl(1, 1, 'snapshot', 'save', `/proc/${pid}/root/root/muster.db`);
  await lab.sh(1, 'musterctl start /root/all.service');
  const [newer] = await pids();
  const before = await onBoth('systemctl show -P MainPID idle');

  await onBoth('systemctl stop musterd muster-etcd');
  await onBoth(`sed -i 's/"servers": ./&"${address}",/' /var/lib/muster/membership.json`);
  await lab.sh(1, 'mv /var/lib/muster/etcd /root/etcd.before');
  await lab.sh(2, `set -e; cd /root; ${restore}`);
  await untilText(() => machines.members(2), '2');
  const byFlag = `systemd-run -q --unit=accept -p Type=notify -p NotifyAccess=all musterd --accept-store
    until musterctl list-units; do sleep 0.1; done; systemctl stop accept; systemctl start musterd`;
  const byVerb = `systemctl start musterd
    until musterctl status 2>&1 | grep -q 'run "musterctl accept"'; do sleep 0.1; done
    musterctl accept --yes`;
  // The machine with idle.service comes first, because the other one would take that over.
  expect(await lab.sh(1, byVerb)).toContain('all.service will be unmanaged');
  await lab.sh(2, byFlag);
  await untilText(
    () => lab.sh(2, 'musterctl accept'),
    /^all\.service .* the backup does not know/m,
  );
  expect(await lab.sh(2, 'musterctl accept --save /root/kept')).toContain('kept/all.service');
  await untilText(async () => (await pids()).join(), `${newer},0`);
  await lab.sh(2, 'musterctl accept --replace all --yes');
  await untilText(async () => (await pids()).join(), '0,0');
  expect(await lab.sh(1, machines.joinCommand('server', 2))).toContain('already. Its copy');
  expect(await lab.sh(1, 'musterctl list-unit-files --no-legend --fields=unit')).toBe(
    'idle.service',
  );
  expect(await onBoth('systemctl show -P MainPID idle')).toEqual(before);
});

test('the only voter hands over to its learner when it leaves', async () => {
  const other = `/muster/roster/departure/${machines.at(1).id}`;
  await machines.etcdctl(2, 2, 'put', other, '{"step":"stop"}');
  expect((await lab.try(2, 'musterctl leave')).stderr).toContain('is leaving, too');
  await machines.etcdctl(2, 2, 'del', other);
  await lab.sh(1, 'systemctl stop musterd');
  expect((await lab.try(2, 'musterctl leave')).stderr).toContain('has to run on another server');
  await lab.sh(1, 'systemctl start musterd');
  await lab.sh(2, 'musterctl leave');
  expect(await machines.members(1)).toBe('1');
  expect(await lab.sh(1, 'systemctl is-active idle')).toBe('active');
});

test('a clone of a server takes neither its place nor its vote, and leaves alone', async () => {
  const roster = (): Promise<string> =>
    machines.etcdctl(1, 1, 'get', '--prefix', '/muster/roster/', '--write-out=fields');
  // The reports of health change by themselves.
  const records = async (): Promise<string[]> =>
    (await roster())
      .split(/^(?="Key")/m)
      .filter((record) => !record.startsWith('"Key" : "/muster/roster/health/'))
      .flatMap((record) => record.split('\n'))
      .filter((line) => /^"(Key|Value|ModRevision)"/.test(line));
  const before = await records();
  const files = 'etc/machine-id var/lib/muster/tls var/lib/muster/membership.json';
  const disk = await lab.sh(1, `tar -c -C / ${files} | base64`);
  const clone = (): Promise<unknown> => lab.try(2, 'base64 -d | tar -x --overwrite -C /', disk);
  const leave = async (): Promise<string> => {
    const { status, stderr } = await lab.try(2, 'musterctl leave --yes --force');
    expect(await lab.sh(2, 'ls /var/lib/muster')).not.toMatch(/tls|membership/);
    return `${status} ${stderr}`;
  };

  await clone();
  const { name, address } = machines.at(1);
  expect(await leave()).toContain(`0 ${name} (${address}) has the machine-id of this one`);

  await clone();
  await lab.sh(2, 'systemctl start musterd');
  await untilText(async () => (await lab.try(2, 'musterctl status')).stderr, /is in use by/);
  expect(await leave()).toMatch(/^0 Another machine has the machine-id/);

  await clone();
  await lab.sh(1, 'systemctl stop musterd');
  await machines.etcdctl(1, 1, 'del', `/muster/machine/${machines.at(1).id}`);
  expect(await leave()).toContain(`0 The server at ${address} has the machine-id`);
  await lab.sh(1, 'systemctl start musterd');

  expect(await records()).toEqual(before);
  await untilText(() => lab.sh(1, 'musterctl certificate list'), new RegExp(`${name} .* valid`));
  expect(await lab.sh(1, 'systemctl is-active idle')).toBe('active');
});

test('musterd and etcd are protected from units that take all memory or CPU', async () => {
  for (const unit of ['musterd', 'muster-etcd']) {
    const show = `systemctl show -P Slice ${unit}; systemctl show -P OOMScoreAdjust ${unit}`;
    expect(await lab.sh(1, show)).toBe('muster.slice\n-900');
  }
  const least = await lab.sh(1, 'systemctl show -P MemoryMin muster.slice musterd muster-etcd');
  const [slice, musterd = 0, etcd = 0] = least.split(/\s+/).map(Number);
  expect(Math.min(musterd, etcd)).toBeGreaterThan(0);
  expect(slice).toBe(musterd + etcd);
  expect(await lab.sh(1, 'systemctl show -P CPUWeight muster.slice')).toBe('1000');
});
