import { recordVersion } from '@muster/core/model/releases';
import { hashUnitFile, parseUnitFile } from '@muster/core/unit-file/parser';
import { until } from '../../../../../registry/src/testing/fixture.ts';
import { m1, m2, simple, useCliCluster } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const key = `/muster/maintenance/${m1}`;
const system = { version: '13', kernel: '6.12.1', rebootNeed: 'no' } as const;

/** The tests play the leader. */
beforeEach(() => {
  const { cluster } = cli();
  cluster.addMachine(m1, '10.0.0.1', { system });
  cluster.store.put('/muster/leader', JSON.stringify({ machine: m1, apiUrl: null, recordVersion }));
});

async function run(name: string, fleet: string): Promise<void> {
  const { cluster } = cli();
  const file = `${simple}\n[X-Fleet]\n${fleet}\n`;
  const hash = hashUnitFile(parseUnitFile(file));
  const set = { hash, file, restarts: 0, origin: { by: 'test' } };
  await cluster.units.write([{ name, expect: 0, set: { ...set, desiredState: 'launched' } }]);
  const assignment = await cluster.assign(name, m1);
  if (fleet === 'OnPartition=stop') {
    const bound = JSON.stringify({ ...assignment, onPartition: 'stop' });
    cluster.store.put(`/muster/assignment/${m1}/${name}`, bound);
  }
  cluster.report({ ...assignment, modRevision: cluster.store.revision }, { bootId: 'boot-1234' });
}

async function drain(...options: string[]) {
  const { store } = cli().cluster;
  const ending = cli().musterctl('drain', ...options, m1);
  const record = JSON.parse(await until('the task', () => store.value(key)));
  store.put(key, JSON.stringify({ task: { ...record.task, state: 'drained' } }));
  const { status, out, err } = await ending;
  return { status, lastLine: out.split('\n').at(-2), err };
}

test.each([
  [[], 0, ''],
  [['--strict'], 1, expect.stringContaining('leaves a.service running on host-12')],
])('drain %j names what keeps running in its last line', async (options, status, err) => {
  await run('a.service', `MachineID=${m1}`);
  const lastLine = expect.stringMatching(/^host-12 is drained, but a.service still runs there\./);
  expect(await drain(...options)).toEqual({ status, lastLine, err });
  expect((await cli().musterctl('drain', '--dry-run', ...options, m1)).status).toBe(status);
});

test('a global unit does not count for --strict, which has to wait for the result', async () => {
  await run('a.service', 'Global=true');
  const lastLine = expect.stringMatching(/^host-12 is drained\./);
  expect(await drain('--strict')).toEqual({ status: 0, lastLine, err: '' });
  expect((await cli().musterctl('drain', '--strict', '--no-block', m1)).status).toBe(2);
});

test('a dry run names what the request would be refused for', async () => {
  expect((await cli().musterctl('drain', '--dry-run', m1)).out).not.toContain('cannot begin');
  expect((await cli().musterctl('reboot', '--dry-run', m2)).out).toMatch(
    /The reboot cannot begin now: .*does not manage/,
  );
  await cli().musterctl('reboot', '--no-block', m1);
  expect((await cli().musterctl('drain', '--dry-run', m1)).out).toMatch(
    /The drain cannot begin now: .*is being rebooted/,
  );
});

test('a dry run says that the only server cannot reboot, and what would help', async () => {
  await run('a.service', 'OnPartition=stop');
  const { out } = await cli().musterctl('reboot', '--dry-run', m1);
  expect(out).toMatch(/a.service +host-56 +stop-first/);
  expect(out).toMatch(/cannot begin now: etcd is down .* would stop a.service .*: stop that unit/);
  expect(cli().cluster.store.value(key)).toBeNull();
  await cli().musterctl('cordon', m2);
  expect((await cli().musterctl('reboot', '--dry-run', m1)).out).not.toContain('cannot begin');
});

test('in a dry run, units avoid the other machines that are to be rebooted', async () => {
  cli().cluster.addMachine(m2, '10.0.0.2', { system });
  cli().cluster.addMachine(`9abcabcd${'3'.repeat(24)}`, '10.0.0.3');
  await run('a.service', '');
  const plan = async (...ids: string[]) =>
    (await cli().musterctl('reboot', '--dry-run', ...ids)).out;
  expect(await plan(m1)).toMatch(/a.service +host-56/);
  expect(await plan(m1, m2)).toMatch(/a.service +host-9a/);
});

test('updates calls no machine updated, and shows the kernel', async () => {
  const { out } = await cli().musterctl('updates');
  expect(out).toMatch(/Updates are off\.[^]*host-12 +current +- +13 +6\.12\.1/);
  expect(out).not.toContain('updated');
});

test('updates counts a machine that is absent', async () => {
  await cli().musterctl('updates', 'set', 'slots=1');
  await cli().musterctl('cordon', m2);
  const { store } = cli().cluster;
  await store.connect(m2).txn({ success: [{ type: 'delete', key: `/muster/machine/${m2}` }] });
  expect((await cli().musterctl('updates')).out).toMatch(
    /1 of 2 current, 1 down[^]*host-56 +absent/,
  );
});

test('metadata warns of a stateful unit that would stop, and asks only on a terminal', async () => {
  await cli().musterctl('metadata', 'set', m1, 'disk=ssd');
  await run('b.service', 'Sticky=yes\nMachineMetadata=disk=ssd');
  cli().cluster.store.put('/muster/home/b.service', JSON.stringify({ machine: m1 }));
  expect(
    await cli().onTerminal('musterctl', ['metadata', 'remove', m1, 'disk'], {}, 'n\n'),
  ).toMatch(/warning: .*Go on.*nothing was changed/s);
  expect(await cli().musterctl('metadata', 'remove', m1, 'disk')).toMatchObject({
    status: 0,
    err: expect.stringContaining('b.service: it stops'),
  });
});
