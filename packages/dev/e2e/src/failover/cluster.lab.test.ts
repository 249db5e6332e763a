// lab: 60 s
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster, sleeper } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';

jest.setTimeout(300_000);

/** By this time the leader regards a machine as absent. */
const beyondTtlMs = 12_000;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.up(3);
});
afterAll(() => cluster?.lab.down());

const others = (machine: number): number[] => [1, 2, 3].filter((each) => each !== machine);

describe('launching', () => {
  test('conflicting instances run on different machines', async () => {
    const names = [1, 2, 3].map((i) => `spread@${i}.service`);
    await cluster.launch(names.map((name) => sleeper(name, 'Conflicts=spread@*.service')));
    const running = await cluster.running(names);
    expect(new Set(running.map((r) => r.machine))).toEqual(new Set([1, 2, 3]));
    await cluster.destroy(names);
  });

  test('a global unit runs on every machine, and a unit with MachineOf= on the machine of the other unit', async () => {
    await cluster.launch([
      sleeper('everywhere.service', 'Global=true'),
      sleeper('peer.service'),
      sleeper('follower.service', 'MachineOf=peer.service'),
    ]);
    const everywhere = await cluster.running(['everywhere.service']);
    expect(everywhere.map((r) => r.machine)).toEqual([1, 2, 3]);
    const [peer] = await cluster.running(['peer.service']);
    const [follower] = await cluster.running(['follower.service']);
    expect(follower?.machine).toBe(peer?.machine);
    await cluster.destroy(['everywhere.service', 'peer.service', 'follower.service']);
  });

  test('a destroyed unit leaves no file, no link, no process and nothing in systemd', async () => {
    const names = ['gone.service', 'gone-failed.service', 'gone.socket', 'gone@1.service'];
    const api = await cluster.api();
    await api.writeUnits([
      { ...sleeper('gone.service'), desiredState: 'launched' },
      {
        name: 'gone-failed.service',
        file: '[Service]\nExecStart=/bin/false\n',
        desiredState: 'launched',
      },
      {
        name: 'gone.socket',
        file: '[Socket]\nListenStream=/run/gone.sock\nRemoveOnStop=true\n[X-Fleet]\nMachineOf=gone.service\n',
        desiredState: 'launched',
      },
      { ...sleeper('gone@1.service'), desiredState: 'launched' },
    ]);
    await cluster.wait(['gone.service', 'gone.socket', 'gone@1.service'], { until: 'launched' });
    await waitFor(
      'gone-failed.service to be reported as failed',
      async () => {
        const state = (await cluster.states()).find((s) => s.unit === 'gone-failed.service');
        return state?.activeState === 'failed' && state.result === 'exit-code'
          ? { done: true, value: state }
          : { done: false, saw: JSON.stringify(state) };
      },
      30_000,
    );
    await cluster.destroy(names);
    for (const machine of [1, 2, 3]) {
      const left = await cluster.lab.sh(
        machine,
        `find /run -name 'gone*';
         systemctl list-units --all --plain --no-legend 'gone*'; ls /run/muster/units | grep gone; true`,
      );
      const onDisk = await cluster.lab.net(
        'find',
        cluster.lab.changesOf(machine),
        '-name',
        'gone*',
      );
      expect({ machine, left, onDisk }).toEqual({ machine, left: '', onDisk: '' });
    }
  });

  test('a machine rejects a unit whose name it already has, and keeps its own unit', async () => {
    const before = await cluster.lab.sh(1, 'systemctl show -P FragmentPath dbus.socket');
    const api = await cluster.api();
    await expect(api.writeUnits([sleeper('dbus.service')])).rejects.toThrow(/dbus\.service/);
    await cluster.lab.sh(
      1,
      'mkdir -p /etc/systemd/system && printf "[Service]\\nExecStart=/bin/true\\n" > /etc/systemd/system/host-own.service',
    );
    const { id } = cluster.at(1);
    await api.writeUnits([
      { ...sleeper('host-own.service', `MachineID=${id}`), desiredState: 'launched' },
    ]);
    const state = await waitFor(
      'the refusal of host-own.service',
      async () => {
        const found = (await cluster.states()).find((s) => s.unit === 'host-own.service');
        return found !== undefined && found.problem !== null
          ? { done: true, value: found }
          : { done: false, saw: JSON.stringify(found) };
      },
      30_000,
    );
    expect(state.problem).toMatch(/\/etc\/systemd\/system\/host-own\.service/);
    await cluster.destroy(['host-own.service']);
    expect(await cluster.lab.sh(1, 'cat /etc/systemd/system/host-own.service')).toMatch(
      /bin\/true/,
    );
    expect(await cluster.lab.sh(1, 'systemctl show -P FragmentPath dbus.socket')).toBe(before);
  });
});

describe('units keep running while musterd', () => {
  const names = ['steady@1.service', 'steady@2.service', 'steady@3.service'];
  let before: Awaited<ReturnType<Cluster['running']>>;
  beforeAll(async () => {
    await cluster.launch(names.map((name) => sleeper(name, 'Conflicts=steady@*.service')));
    await cluster.launch([
      {
        name: 'once.service',
        file: '[Service]\nType=oneshot\nExecStart=/bin/sh -c "echo ran >> /run/once.log"\n',
      },
    ]);
    before = await cluster.running(names);
    if (before.length !== 3) throw new Error(`running before: ${JSON.stringify(before)}`);
  });
  afterAll(() => cluster.destroy([...names, 'once.service']));

  const expectUntouched = async (): Promise<void> => {
    expect(await cluster.running(names)).toEqual(before);
    const logs = await Promise.all(
      [1, 2, 3].map((machine) => cluster.lab.sh(machine, 'cat /run/once.log 2>/dev/null; true')),
    );
    expect(logs.join('').trim()).toBe('ran');
  };
  const musterdPid = (machine: number): Promise<string> =>
    cluster.lab.sh(machine, 'systemctl show -P MainPID musterd');

  test('is killed and restarted by systemd', async () => {
    for (const machine of [1, 2, 3]) {
      const pid = await musterdPid(machine);
      await cluster.lab.sh(machine, `kill -9 ${pid}`);
      await waitFor(
        `another musterd on machine ${machine}`,
        async () => {
          const now = await musterdPid(machine);
          return now !== '0' && now !== pid
            ? { done: true, value: now }
            : { done: false, saw: now };
        },
        30_000,
      );
    }
    await cluster.settled();
    await pause(beyondTtlMs);
    await expectUntouched();
  });

  test('is stopped for longer than its lease, and started again [nightly]', async () => {
    await cluster.lab.sh(2, 'systemctl stop musterd');
    await pause(beyondTtlMs);
    await expectUntouched();
    const away = (await (await cluster.api()).machines()).filter((m) => m.awaySince !== null);
    expect(away.map((m) => cluster.numbers.get(m.id))).toEqual([2]);
    await cluster.lab.sh(2, 'systemctl start musterd');
    await cluster.settled();
    await expectUntouched();
  });

  test('cannot reach etcd for longer than a lease, on all machines [nightly]', async () => {
    await cluster.lab.etcd('kill');
    await pause(beyondTtlMs);
    await expectUntouched();
    await cluster.lab.etcd('start');
    await cluster.settled();
    await pause(beyondTtlMs);
    await expectUntouched();
  });

  test('is back, and the cluster takes new units', async () => {
    await cluster.launch([sleeper('after.service')]);
    await cluster.destroy(['after.service']);
  });
});

test('after a power cut a unit moves to another machine, and the machine later takes new units', async () => {
  await cluster.launch([sleeper('mover.service')]);
  const [placed] = await cluster.running(['mover.service']);
  if (placed === undefined) throw new Error('mover.service runs nowhere');
  const via = others(placed.machine)[0] ?? 1;
  await cluster.lab.kill(placed.machine);
  const now = await cluster.waitForActive('mover.service', others(placed.machine), 60_000, via);
  expect(await cluster.running(['mover.service'])).toEqual([
    { unit: 'mover.service', machine: now, mainPid: expect.any(Number) },
  ]);
  await cluster.lab.boot(placed.machine);
  await cluster.settled();
  const { id } = cluster.at(placed.machine);
  await cluster.launch([sleeper('back.service', `MachineID=${id}`)], 'launched', via);
  await cluster.destroy(['mover.service', 'back.service'], via);
});

test('a machine that is cut off keeps its unit, and when it is back only one copy is left', async () => {
  await cluster.launch([sleeper('torn.service')]);
  const [placed] = await cluster.running(['torn.service']);
  if (placed === undefined) throw new Error('torn.service runs nowhere');
  const via = others(placed.machine)[0] ?? 1;
  await cluster.lab.cut(placed.machine);
  const now = await cluster.waitForActive('torn.service', others(placed.machine), 60_000, via);
  const torn = await cluster.running(['torn.service']);
  expect(new Set(torn.map((r) => r.machine))).toEqual(new Set([placed.machine, now]));
  await cluster.lab.mend(placed.machine);
  await waitFor(
    'only the new copy to run',
    async () => {
      const on = (await cluster.running(['torn.service'])).map((r) => r.machine);
      return on.length === 1 && on[0] === now
        ? { done: true, value: on }
        : { done: false, saw: `on ${on.join()}` };
    },
    30_000,
  );
  await cluster.settled();
  await cluster.destroy(['torn.service'], via);
});

test('a wiped store stops nothing [nightly]', async () => {
  await cluster.launch([sleeper('precious.service')]);
  const before = await cluster.running(['precious.service']);
  await cluster.wipeStore();
  await pause(beyondTtlMs);
  expect(await cluster.running(['precious.service'])).toEqual(before);
  await waitFor(
    'musterd to log that it does not trust the store',
    async () => {
      const saw = await cluster.lab.sh(1, 'journalctl -u musterd -o cat --no-pager');
      return saw.includes('store-untrusted') ? { done: true, value: saw } : { done: false, saw };
    },
    60_000,
  );
});
