// lab: alone
// suite: nightly
import { Cluster, sleeper } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';

/** musterd is restarted, as by an upgrade, while it cannot write. */

jest.setTimeout(300_000);

const state = '/var/lib/muster';
const units = ['full', 'read-only', 'run', 'bound'].map((name) => `${name}.service`);
let cluster: Cluster;
const sh = (script: string): Promise<string> => cluster.lab.sh(1, script);

async function until(expected: string, read: () => Promise<string>): Promise<void> {
  await waitFor(
    expected,
    async () => {
      const saw = await read();
      return saw.includes(expected) ? { done: true, value: undefined } : { done: false, saw };
    },
    60_000,
  );
}

const status = async (): Promise<string> => (await cluster.lab.musterctl(['status'])).stdout;

async function expectToStop(unit: string): Promise<void> {
  for (const verb of ['stop', 'destroy']) {
    expect(await cluster.lab.musterctl([verb, unit])).toMatchObject({ status: 0 });
    expect(await sh(`systemctl show -P ActiveState ${unit}`)).toBe('inactive');
  }
}

beforeAll(async () => {
  cluster = await Cluster.up(1);
  await sh(`systemctl stop musterd; cp -a ${state} /root/state
    mount -t tmpfs -o size=1M,mode=700 disk ${state}; cp -a /root/state/. ${state}
    systemctl start musterd`);
  await cluster.settled();
  await cluster.launch([
    sleeper('full.service'),
    sleeper('read-only.service'),
    sleeper('bound.service', 'OnPartition=stop'),
    // The link of this unit has a record in /run.
    sleeper('run.service', '[Install]\nWantedBy=other.target'),
  ]);
  await cluster.running(units);
});
afterAll(() => cluster?.lab.down());

test('with a full state directory, units are stopped and the files stay current', async () => {
  const lease = await sh(`cat ${state}/lease.json`);
  await sh(`cat /dev/zero >${state}/fill 2>/dev/null; systemctl restart musterd`);
  await until(`cannot write ${state}: no space left on device`, status);
  await until('Less than machine.reserve.disk is free', status);
  expect(await sh(`cat ${state}/lease.json`)).not.toBe(lease);
  await expectToStop('full.service');
  // A graceful stop writes the last assignments.
  await sh('systemctl stop musterd');
  const assignments = await sh(`cat ${state}/assignments.json`);
  expect(assignments).toContain('run.service');
  expect(assignments).not.toContain('full.service');
});

test('with a read-only state directory, the next musterd continues the lease', async () => {
  await sh(`rm ${state}/fill; mount -o remount,ro ${state}; systemctl start musterd`);
  await until(`cannot write ${state}: read-only file system`, status);
  await sh('systemctl kill -s KILL musterd');
  await until('took over the lease', () => sh('journalctl -u musterd -o cat'));
  await expectToStop('read-only.service');
  await sh(`mount -o remount,rw ${state}`);
});

test('with a full /run, units are stopped, and those with OnPartition=stop run on', async () => {
  const before = await cluster.running(['bound.service']);
  await sh(
    `systemctl stop musterd; mount -o remount,size=12M /run; cat /dev/zero >/run/fill 2>/dev/null; systemctl start musterd`,
  );
  await until('cannot write /run/muster: no space left on device', status);
  // The graceful stop has left a deadline of minutes, which is too late for the new lease.
  const left =
    'read stop _ </run/muster/lease; read up _ </proc/uptime; echo $((stop / 100 - ${up%.*}))';
  expect(Number(await sh(left))).toBeLessThan(10);
  await expectToStop('run.service');
  expect(await cluster.running(['bound.service'])).toEqual(before);
});

test('without inodes, musterd registers, and catches up when there are some', async () => {
  const before = await cluster.running(['bound.service']);
  const used = (path: string): string => `$(($(stat -f -c '%c - %d' ${path})))`;
  await sh(`systemctl stop musterd; rm /run/fill ${state}/lease.json; rm -f /run/muster/unsaved-*
    mount -o remount,size=1G,nr_inodes=${used('/run')} /run
    mount -o remount,nr_inodes=${used(state)} ${state}; systemctl start musterd`);
  const invocation = '_SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID musterd)';
  const journal = (): Promise<string> =>
    sh(`journalctl -o cat _PID=$(systemctl show -P MainPID musterd) + ${invocation}`);
  await until('registered this machine', journal);
  await until(`cannot write ${state}: no inodes left`, journal);
  await sh(`mount -o remount,nr_inodes=100k /run; mount -o remount,nr_inodes=100k ${state}`);
  await until('musterd can write to its directories again', journal);
  await cluster.settled();
  expect(await status()).not.toContain('cannot write');
  expect(await sh(`cat ${state}/lease.json`)).toContain('leaseId');
  expect(await cluster.running(['bound.service'])).toEqual(before);
});
