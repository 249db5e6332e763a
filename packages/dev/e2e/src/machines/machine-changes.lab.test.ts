// lab: 70 s
// suite: nightly
import { Cluster, sleeper } from '@muster/lab/cluster';
import { longLease, untilText, waitFor } from '@muster/lab/lab';
import { SharedFile } from '@muster/lab/shared-file';

jest.setTimeout(300_000);

const file = '/etc/muster/musterd.yaml';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.up(3, longLease);
});
afterAll(() => cluster?.lab.down());

/** Waits until machine 1 lists a machine with these fields; null: until it does not list it. */
async function waitForListed(machine: number, expected: object | null): Promise<void> {
  const { id } = cluster.at(machine);
  const api = await cluster.api();
  await waitFor(
    `machine ${machine} to be listed as ${JSON.stringify(expected)}`,
    async () => {
      const found = (await api.machines()).find((each) => each.id === id);
      const seen = found === undefined ? null : { ...found, ...expected };
      const isIt = JSON.stringify(seen) === JSON.stringify(found ?? null);
      return isIt && (found === undefined) === (expected === null)
        ? { done: true, value: undefined }
        : { done: false, saw: JSON.stringify(found ?? null) };
    },
    60_000,
  );
}

test('the presence record is updated when the network starts late, and when the host name changes', async () => {
  const { lab } = cluster;
  const { address } = cluster.at(3);
  await lab.sh(3, `cp ${file} /root/before`);
  await lab.sh(3, `sed -i 's/address: [0-9.]*, //; s/tcp:[0-9.]*:/tcp:0.0.0.0:/' ${file}`);
  await lab.sh(3, 'systemctl restart musterd');
  await cluster.settled();
  await waitForListed(3, { address: null });
  const { id } = cluster.at(3);
  await cluster.launch([sleeper('late.service', `MachineID=${id}`)]);
  const refused = await lab.musterctl(['status', 'late']);
  expect(refused.stderr).toContain('has not found an address of its own (no default route');

  await lab.sh(3, 'ip route add default dev $(ls /sys/class/net | grep -v lo | head -n 1)');
  await waitForListed(3, { address });
  expect((await lab.musterctl(['status', 'late'])).stdout).toContain('active (running)');

  await lab.sh(3, 'hostname renamed');
  await waitForListed(3, { hostname: 'renamed' });
  await cluster.destroy(['late.service']);
  await lab.sh(3, `ip route del default; cp /root/before ${file}; systemctl restart musterd`);
  await cluster.settled();
  await waitForListed(3, { address });
});

test('a cordoned machine keeps its units and gets no others, even after a reboot', async () => {
  const { id } = cluster.at(3);
  const api = await cluster.api();
  await cluster.launch([sleeper('pinned.service', `MachineID=${id}`)]);
  await api.cordon(id, { reason: 'new disk' });
  const others = ['a.service', 'b.service', 'everywhere.service'];
  await cluster.launch([
    sleeper('a.service'),
    sleeper('b.service'),
    sleeper('everywhere.service', 'Global=true'),
  ]);
  const machinesOf = async (units: readonly string[]): Promise<number[]> =>
    (await cluster.running(units)).map(({ machine }) => machine).sort((a, b) => a - b);
  expect(await machinesOf(['pinned.service'])).toEqual([3]);
  expect(await machinesOf(others)).toEqual([1, 1, 2, 2]);
  await cluster.lab.sh(3, 'systemctl reboot');
  await waitForListed(3, null);
  await cluster.settled();
  await cluster.launch([sleeper('c.service'), sleeper('d.service')]);
  expect(await machinesOf([...others, 'c.service', 'd.service'])).toEqual([1, 1, 1, 2, 2, 2]);
  const waitForCopies = (unit: string, count: number): Promise<void> =>
    waitFor(
      `${unit} to run on ${count} machines`,
      async () => {
        const found = await machinesOf([unit]);
        return found.length === count
          ? { done: true, value: undefined }
          : { done: false, saw: JSON.stringify(found) };
      },
      60_000,
    );
  await waitForCopies('pinned.service', 1);
  await api.uncordon(id);
  await waitForCopies('everywhere.service', 3);
  await cluster.destroy([...others, 'c.service', 'd.service', 'pinned.service']);
});

test('units leave a machine before its agent is disabled, and never run twice', async () => {
  const { lab } = cluster;
  const names = Array.from({ length: 6 }, (_, i) => `u${i}.service`);
  const log = await SharedFile.create(lab);
  const logging = (name: string, i: number) => ({
    name,
    file: `[Service]
ExecStartPre=sh -c 'echo up %n >>${SharedFile.path}'
ExecStart=/bin/sleep infinity
ExecStopPost=sh -c 'echo down %n >>${SharedFile.path}'
[X-Fleet]
${i % 2 === 0 ? '' : 'OnPartition=stop'}
`,
  });
  await cluster.launch([...names.map(logging), sleeper('all.service', 'Global=true')]);
  const before = await cluster.running(names);
  expect(before.map(({ machine }) => machine)).toContain(2);
  await lab.sh(2, `printf 'agent: { enabled: false }\\n' >>${file}; systemctl reload musterd`);
  await waitFor(
    'every unit to run on machine 1 or 3',
    async () => {
      const running = await cluster.running(names);
      const copies = names.map((name) => running.filter(({ unit }) => unit === name).length);
      const isDone = copies.every((n) => n === 1) && running.every(({ machine }) => machine !== 2);
      return isDone
        ? { done: true, value: undefined }
        : { done: false, saw: JSON.stringify(running) };
    },
    60_000,
  );
  const lines = await log.lines();
  for (const { unit, machine } of before) {
    const events = machine === 2 ? ['up', 'down', 'up'] : ['up'];
    expect(lines.filter((line) => line.endsWith(` ${unit}`))).toEqual(
      events.map((event) => `${event} ${unit}`),
    );
  }
  await waitForListed(2, null);
  expect((await cluster.running(['all.service'])).map(({ machine }) => machine)).toEqual([1, 3]);
  // After another start there is nothing left to remove, and the machine still does not join.
  await lab.sh(2, 'systemctl restart musterd');
  const journal =
    'journalctl -o cat _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID musterd)';
  await untilText(() => lab.sh(2, journal), /musterd runs/);
  await waitForListed(2, null);
});
