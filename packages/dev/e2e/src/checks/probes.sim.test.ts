import type { StateReport } from '@muster/core/interfaces/agent-registry';
import { bumpRestartCounter, bumpRestartsOnMachines } from '@muster/core/model/restart-counters';
import { isActive } from '@muster/core/status/activity';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';
import { FakeContainers } from '@muster/systemd/fake/fake-containers';

jest.setTimeout(120_000);

const web = 'web.service';
const forever = 'ExecStart=/bin/sleep infinity';
const always = 'Restart=always\nStartLimitIntervalSec=0';
const crashesAfter = (seconds: number): string =>
  `ExecStart=/bin/sh -c "sleep ${seconds}; exit 1"\n${always}`;

function file(service: string, fleet = 'Check=/up'): string {
  return `[Service]\n${service}\n[X-Fleet]\nPorts=80\n${fleet}\n`;
}

const answering = (health: string, fleet?: string): string =>
  file(`${forever}\nEnvironment=HEALTH=${health}`, fleet);

let cluster: MemoryCluster;
let machine: MemoryMachine;
/** All states of the unit that were written. */
let written: StateReport[];

function startMusterd(): void {
  machine.start();
  const { agent } = machine.registry;
  const publish = agent.publishStates.bind(agent);
  agent.publishStates = async (reports) => {
    await publish(reports);
    const report = reports.get(web);
    if (report != null) written.push(report);
  };
}

beforeEach(async () => {
  cluster = new MemoryCluster(1);
  machine = cluster.machine(1);
  machine.containers = new FakeContainers(cluster.clock);
  written = [];
  startMusterd();
  await pass(2);
});
afterEach(() => cluster.stop());

const pass = (seconds: number): Promise<void> => cluster.clock.advance(seconds * 1_000);
const last = (): StateReport | undefined => written.at(-1);

/** Returns the statuses of the active states that were written, without repetitions. */
function statuses(): string[] {
  return written
    .filter(isActive)
    .map(({ check }) => `${check?.status ?? 'none'}${check?.isOutdated === true ? '?' : ''}`)
    .filter((status, i, all) => status !== all[i - 1]);
}

describe('a repaired unit is no longer flapping', () => {
  const here = { machines: ['m1'], kept: new Set(['m1']) };

  async function crashOften(): Promise<void> {
    for (let i = 0; i < 6; i += 1) {
      machine.systemd.crash(web);
      await pass(2);
    }
    expect(last()).toHaveProperty('flapping');
  }

  const text = file(`${forever}\n${always}`);
  test.each<[string, () => Promise<unknown>]>([
    ['restart', () => cluster.changeCounters(web, bumpRestartCounter)],
    [
      'start',
      () => cluster.changeCounters(web, (unit) => bumpRestartsOnMachines('starts', unit, here)),
    ],
    [
      'stop and start',
      () => cluster.write(web, text, 'loaded').then(() => cluster.write(web, text)),
    ],
  ])('after %s, until it crashes as often again', async (_, request) => {
    await cluster.write(web, text);
    await crashOften();
    await request();
    expect(last()).toMatchObject({ activeState: 'active' });
    expect(last()).not.toHaveProperty('flapping');
    await crashOften();
  });
});

describe('a check', () => {
  test('is pending from the first active state until it passes, and writes nothing at rest', async () => {
    await cluster.write(web, answering('after-3'));
    expect(last()?.check).toMatchObject({ status: 'pending', fault: { code: 'refused' } });
    await pass(2);
    expect(statuses()).toEqual(['pending', 'passing']);
    const count = written.length;
    await pass(600);
    expect(written).toHaveLength(count);
  });

  test.each([
    ['never', '500'],
    ['hangs', 'no answer in 2s'],
  ])('fails after CheckStartSec= with HEALTH=%s', async (health, answer) => {
    await cluster.write(web, answering(health));
    await pass(27);
    expect(statuses()).toEqual(['pending']);
    await pass(4);
    expect(last()?.check).toMatchObject({ status: 'failing', hasPassed: false, fault: { answer } });
  });

  test('fails within 9 s when the copy hangs, and passes again', async () => {
    await cluster.write(web, file(forever));
    machine.prober.set(web, 'hangs');
    await pass(9);
    expect(last()?.check).toMatchObject({ status: 'failing', hasPassed: true });
    machine.prober.set(web, null);
    await pass(7);
    expect(last()?.check).toEqual({ status: 'passing', hasPassed: true });
  });

  test.each([15, 320])(
    'that flaps each %d s is written at most 40 times in an hour [nightly]',
    async (seconds) => {
      await cluster.write(web, answering(`flaps-${seconds}`));
      await pass(3_600);
      expect(statuses()).toContain('failing');
      expect(written.length).toBeLessThanOrEqual(40);
    },
  );

  test('does not count probes that the machine could not make', async () => {
    await cluster.write(web, file(forever));
    machine.prober.set(web, 'void');
    await pass(60);
    expect(last()?.check?.status).toBe('passing');
  });

  test.each([
    ['a start', null],
    ['a new check', ''],
  ])('fails %s if no probe can be made for CheckStartSec=', async (_, before) => {
    if (before !== null) await cluster.write(web, file(forever, before));
    machine.prober.set(web, 'void');
    await cluster.write(web, file(forever));
    await pass(25);
    expect(statuses()).not.toContain('failing');
    await pass(10);
    expect(last()?.check).toMatchObject({ status: 'failing', fault: { code: 'no-verdict' } });
    machine.prober.set(web, null);
    await pass(7);
    expect(last()?.check?.status).toBe('passing');
  });

  test('begins anew with a run that systemd has restarted between two looks', async () => {
    await cluster.write(web, file(`${forever}\n${always}\nEnvironment=HEALTH=after-3`));
    await pass(5);
    machine.systemd.crash(web);
    await pass(5);
    expect(statuses()).toEqual(['pending', 'passing', 'pending', 'passing']);
  });

  test('covers a loaded unit that its socket has started', async () => {
    await cluster.write(web, answering('after-3'), 'loaded');
    await machine.systemd.startByHost(web);
    await pass(5);
    expect(statuses()).toEqual(['pending', 'passing']);
  });

  test.each(['passes', 'fails'] as const)(
    'that %s keeps its result when musterd is killed',
    async (answer) => {
      await cluster.write(web, file(forever));
      machine.prober.set(web, answer);
      await pass(5);
      const before = last()?.check;
      await machine.kill(1_000);
      written = [];
      machine.prober.set(web, 'void');
      startMusterd();
      await pass(5);
      expect(written.map(({ check }) => check)).toEqual([before]);
    },
  );

  test('goes on without etcd', async () => {
    await cluster.write(web, file(forever));
    cluster.store.outage(true);
    machine.prober.set(web, 'fails');
    await pass(30);
    machine.prober.set(web, 'void');
    cluster.store.outage(false);
    await pass(20);
    expect(last()?.check?.status).toBe('failing');
  });

  test.each([
    ['', 'Check=/up', ['none', 'passing?', 'passing']],
    ['', 'Check=/wrong', ['none', 'passing?', 'failing']],
    ['Check=/up', 'Check=/wrong', ['pending', 'passing', 'passing?', 'failing']],
    ['Check=/wrong', 'Check=/up', ['pending', 'failing', 'failing?', 'passing']],
    ['Check=/wrong', '', ['pending', 'failing', 'none']],
  ])('that changes from "%s" to "%s" restarts nothing', async (from, to, expected) => {
    await cluster.write(web, answering('after-1', from));
    await pass(35);
    machine.prober.set(web, 'void');
    await cluster.write(web, answering('after-1', to));
    machine.prober.set(web, null);
    await pass(5);
    expect(statuses()).toEqual(expected);
    expect(machine.systemd.asked).toHaveLength(1);
  });
});

test('HealthCmd= without Check= is shown only while podman calls the container unhealthy', async () => {
  machine.containers?.images.add('localhost/web:1');
  await cluster.write(web, '[Container]\nImage=localhost/web:1\nHealthCmd=/bin/true\n');
  expect(await machine.up()).toEqual([web]);
  machine.prober.set(web, 'fails');
  await pass(6);
  expect(last()?.check).toMatchObject({ status: 'failing', isAdvisory: true });
  machine.prober.set(web, null);
  await pass(11);
  expect(statuses()).toEqual(['none', 'failing', 'none']);
});

test('the state of a service waits until its file can be read', async () => {
  const { agent } = machine.registry;
  const read = agent.unitFiles.bind(agent);
  agent.unitFiles = (hashes) =>
    machine.systemd.asked.length > 0 ? Promise.reject(new Error('no answer')) : read(hashes);
  await cluster.write(web, answering('after-10'));
  await pass(3);
  expect(statuses()).toEqual([]);
  agent.unitFiles = read;
  await pass(10);
  expect(statuses()).toEqual(['pending', 'passing']);
});

describe('a crash', () => {
  test('is noticed although the next run has begun, and outlasts musterd', async () => {
    await cluster.write(web, file(crashesAfter(10.5), ''));
    const { invocationId } = last() ?? {};
    expect(last()?.crash).toBeUndefined();
    await pass(10);
    const crash = {
      invocationId,
      result: 'exit-code',
      exit: { code: 'exited', status: 1 },
      ranMs: 10_500,
      upMs: 10_500,
    };
    expect(last()).toMatchObject({ activeState: 'active', crash });
    await machine.kill(1_000);
    written = [];
    startMusterd();
    await pass(3);
    expect(last()?.crash).toEqual(crash);
  });

  test('gets its cause at the next one if the journal was behind', async () => {
    const { systemd } = machine;
    const lookUp = systemd.pastRun.bind(systemd);
    systemd.pastRun = async (...run) => {
      const late = await lookUp(...run);
      systemd.pastRun = async () => late;
      return null;
    };
    await cluster.write(web, file(crashesAfter(10.5), ''));
    await pass(12);
    expect(last()?.crash).toMatchObject({ result: 'unknown', upMs: 10_500 });
    systemd.crash(web);
    await pass(3);
    expect(last()?.crash).toMatchObject({ result: 'exit-code', exit: { status: 1 }, upMs: 10_500 });
  });

  test('is noticed if it happens while musterd is away', async () => {
    await cluster.write(web, file(crashesAfter(5), ''));
    await machine.kill(5_000);
    startMusterd();
    await pass(2);
    expect(last()?.crash?.upMs).toBe(5_000);
  });

  test.each([
    [1, { result: 'exit-code', exit: { code: 'exited', status: 1 } }],
    [0, { result: 'success' }],
  ])('says how a service has ended with %d', async (status, expected) => {
    await cluster.write(web, file(forever, ''));
    machine.systemd.exit(web, status);
    await pass(2);
    expect(last()?.crash).toMatchObject(expected);
  });

  test('is not hidden by shorter ones', async () => {
    await cluster.write(web, file(`${forever}\n${always}`, ''));
    await pass(20);
    cluster.store.outage(true);
    machine.systemd.script(web, { exitCode: 1, upMs: 1_500 });
    machine.systemd.crash(web);
    await pass(120);
    written = [];
    cluster.store.outage(false);
    await pass(20);
    expect(written[0]?.crash?.upMs).toBeGreaterThan(20_000);
  });

  test.each([
    ['a restart', () => cluster.changeCounters(web, bumpRestartCounter)],
    ['another file', () => cluster.write(web, file(`${forever}\n${always}`, 'Priority=1'))],
  ])('is forgotten with %s', async (_, change) => {
    await cluster.write(web, file(`${forever}\n${always}`, ''));
    machine.systemd.crash(web);
    await pass(2);
    expect(last()?.crash).toBeDefined();
    await change();
    await pass(5);
    expect(last()?.crash).toBeUndefined();
  });

  test('is neither a stop by hand, nor the healing after it, nor the failure of a oneshot', async () => {
    await cluster.write(web, file(`${forever}\n${always}`, ''));
    machine.systemd.stopByHost(web);
    await pass(5);
    expect(await machine.up()).toEqual([web]);
    await cluster.write(web, '[Service]\nType=oneshot\nExecStart=/bin/false\n');
    expect(last()?.activeState).toBe('failed');
    expect(written.filter(({ crash }) => crash !== undefined)).toEqual([]);
  });

  test('loop stays within the limits for a flapping unit [nightly]', async () => {
    await cluster.write(web, file(crashesAfter(2.3)));
    await pass(600);
    written = [];
    await pass(3_600);
    expect(written.length).toBeLessThanOrEqual(13);
  });
});
