// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { killAfterEachStep } from '@muster/lab/fixtures/fresh-machines';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { recipient, RestoreLab } from '../install/restore-lab.ts';

// `restore` and `recover` are killed at each step, which takes too long for each commit.

jest.setTimeout(900_000);

const [server, worker] = [1, 2];
const lab = new Lab();
const test = sequenceIn(lab);
let machines: RestoreLab;

const pidOn = (machine: number, unit: string): Promise<string> =>
  lab.sh(machine, `systemctl show -P MainPID ${unit}.service`);

afterAll(() => lab.down());

test('a server and a worker run units with files', async () => {
  machines = await RestoreLab.up(lab, ['server', 'worker']);
  await machines.writeUnit(server, 'site', 'server', 'Files=site:/opt/site');
  await machines.writeUnit(server, 'newer', 'worker', 'Files=newer:/opt/newer');
  await lab.sh(server, 'cd /root; musterctl start site');
  await lab.sh(server, `musterctl backup /root/shop.backup --recipient ${recipient}`);
  await machines.handOverBackup(server, worker);
  await lab.sh(server, 'cd /root; musterctl start newer');
});

test('recover is killed at each step, and the units of its server run on', async () => {
  const pid = await pidOn(server, 'site');
  const recover = 'musterctl recover --force --yes';
  const steps = await killAfterEachStep(lab, server, recover);
  expect(steps).toEqual(expect.arrayContaining(["copying etcd's data", 'stopping the services']));
  expect(await lab.sh(server, recover)).toContain(`${machines.at(worker).name} is back`);
  await lab.sh(server, 'musterctl accept --yes');
  expect(await pidOn(server, 'site')).toBe(pid);
  expect(await machines.pageOf(server, 'site')).toContain('site');
});

const restore = 'musterctl restore /root/shop.backup --identity /root/key.txt --yes';

test('restore is killed at each step on a worker, and its unit runs on', async () => {
  const pid = await pidOn(worker, 'newer');
  await lab.kill(server);
  const steps = await killAfterEachStep(lab, worker, restore);
  expect(steps).toEqual(expect.arrayContaining(['opening the data', 'stopping the services']));
  expect(await lab.sh(worker, restore)).toContain('is the only server now');
  await lab.sh(worker, 'musterctl accept --yes');
  await untilText(() => machines.pageOf(worker, 'site'), 'site');
  expect(await pidOn(worker, 'newer')).toBe(pid);
  expect(await machines.pageOf(worker, 'newer')).toContain('newer');
});

test('after a power cut in the switch, nothing starts until the same command completes it', async () => {
  await machines.killAt(worker, `${restore} --force`, 'stopping the services');
  await lab.kill(worker);
  await lab.boot(worker);
  await untilText(() => lab.sh(worker, 'journalctl -qb -u musterd -o cat'), /was interrupted/);
  expect(await pidOn(worker, 'muster-etcd')).toMatch(/^0/);
  for (const other of ['leave --force --yes', 'recover --yes', 'init'])
    expect((await lab.try(worker, `musterctl ${other}`)).stderr).toContain('was interrupted');
  expect(await lab.sh(worker, restore)).toContain('is the only server now');
});
