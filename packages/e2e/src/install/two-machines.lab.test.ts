// needs: etcdctl
import { Lab } from '../lab.ts';
import { FreshMachines, untilText } from './fresh-machines.ts';

jest.setTimeout(120_000);

const lab = new Lab();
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

test('join --wait waits for a server, and the only voter hands over to its learner', async () => {
  await machines.init(1);
  await lab.sh(1, 'musterctl start /root/idle.service; systemctl stop musterd');
  const joined = lab.sh(2, `${machines.joinCommand('server')} --wait 1m 2>/root/notes`);
  await untilText(() => lab.sh(2, 'cat /root/notes'), /^waiting: /);
  await lab.sh(1, 'systemctl start musterd');
  await joined;
  await lab.sh(1, 'musterctl leave');
  expect(await machines.members(2)).toBe('2');
  expect(await lab.sh(2, 'systemctl is-active idle')).toBe('active');
});
