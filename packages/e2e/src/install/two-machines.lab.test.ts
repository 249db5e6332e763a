// needs: etcdctl
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Lab, untilText } from '../lab/lab.ts';
import { FreshMachines } from './fresh-machines.ts';
import { sequenceIn } from '../lab/testing/sequence.ts';

jest.setTimeout(120_000);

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
  await machines.init(1, `--etcd ${endpoint}`);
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
  const manual = readFileSync(resolve(__dirname, '../../../../docs/guides/backup.md'), 'utf8');
  const restore = manual.split(/```(?:sh)?/).find((block) => block.includes('mv "$ETCD_DATA_DIR"'));
  const { pid, address } = machines.at(2);
  await machines.etcdctl(1, 1, 'snapshot', 'save', `/proc/${pid}/root/root/muster.db`);
  await lab.sh(1, 'musterctl submit /root/all.service');
  const before = await onBoth('systemctl show -P MainPID idle');

  await onBoth('systemctl stop musterd muster-etcd');
  await onBoth(`sed -i 's/"servers": ./&"${address}",/' /var/lib/muster/membership.json`);
  await lab.sh(1, 'mv /var/lib/muster/etcd /root/etcd.before');
  await lab.sh(2, `set -e; cd /root; ${restore}`);
  await untilText(() => machines.members(2), '2');
  await onBoth(`systemd-run -q --unit=accept -p Type=notify -p NotifyAccess=all musterd --accept-store
    until musterctl list-units; do sleep 0.1; done; systemctl stop accept; systemctl start musterd`);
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
