// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { killAfterEachStep } from '@muster/lab/fixtures/fresh-machines';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { recipient, RestoreLab } from '../install/restore-lab.ts';

// A backup is restored although its only server lives on behind a cut cable.

jest.setTimeout(600_000);

const [old, worker, spare] = [1, 2, 3];
const lab = new Lab();
const test = sequenceIn(lab);
const restore = 'musterctl restore /root/shop.backup --identity /root/key.txt --yes';
let machines: RestoreLab;
let pid = '';

const pidOfNewer = (): Promise<string> => lab.sh(old, 'systemctl show -P MainPID newer.service');

afterAll(() => lab.down());

test('a machine of another cluster refuses the backup', async () => {
  machines = await RestoreLab.up(lab, ['server', 'worker', 'none']);
  await machines.writeUnit(old, 'alone', 'worker', 'OnPartition=stop');
  await machines.writeUnit(old, 'newer', 'server');
  const backup = `musterctl backup shop.backup --recipient ${recipient}`;
  await lab.sh(old, `cd /root; musterctl start alone && ${backup} && musterctl start newer`);
  pid = await pidOfNewer();
  await machines.handOverBackup(old, spare);
  await lab.sh(spare, 'musterctl init');
  const before = await machines.files(spare);
  expect((await lab.try(spare, restore)).stderr).toMatch(/another one; run "musterctl leave"/);
  expect(await machines.files(spare)).toBe(before);
  await lab.sh(spare, 'musterctl leave --yes');
});

test('MUSTER_EPOCH rises with each restore of one file', async () => {
  const epoch = (): Promise<number> => machines.epochOf(worker, 'alone');
  let before = await epoch();
  await lab.cut(old);
  await untilText(async () => String(await epoch()), '0');
  for (const command of [restore, `${restore} --force`]) {
    expect(await lab.sh(spare, command)).toContain(`${machines.at(worker).name} is back`);
    await lab.sh(spare, 'musterctl accept --yes && musterctl restart alone');
    expect(await epoch()).toBeGreaterThan(before);
    before = await epoch();
  }
});

test('the restored server does not go back to the old data, also with a token', async () => {
  const token = /muster1_\w+/.exec(await lab.sh(old, 'musterctl token create server'))?.[0];
  // Otherwise its forced notice would end the old cluster.
  await lab.sh(spare, 'systemctl stop musterd');
  await lab.mend(old);
  const before = await machines.files(spare);
  const join = `musterctl join --yes ${machines.at(old).address}`;
  for (const [machine, command] of [[worker, join] as const, [spare, `${join} ${token}`] as const])
    expect((await lab.try(machine, command)).stderr).toContain('has worked with newer data');
  expect(await machines.files(spare)).toBe(before);
});

test('the join of the old server is killed at each step, and its unit is kept', async () => {
  await lab.sh(spare, 'systemctl start musterd');
  const join = `musterctl join --yes ${machines.at(spare).address}`;
  expect(await killAfterEachStep(lab, old, join)).toContain("setting etcd's data aside");
  await untilText(() => lab.sh(spare, 'musterctl accept'), /^newer\.service /m);
  expect(await pidOfNewer()).toBe(pid);
});
