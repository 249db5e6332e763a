// lab: 40 s
// needs: root:trixie
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { labSystems, waitFor } from '@muster/lab/lab';
import type { Probed } from '@muster/lab/lab';

jest.setTimeout(240_000);

/**
 * The log of the units. It is on this system, so that the test can read it when a machine is off.
 */
const journal = '/run/muster-api/journal';
const say = (what: string): string =>
  `echo "${what} %n $$(cut -d" " -f1 /proc/uptime)" >> ${journal}`;

/**
 * Returns a service that logs its start and end, in seconds of the clock that all machines share.
 */
const service = (name: string, fleet = '') => ({
  name,
  file: `[Service]
ExecStart=/bin/sh -c '${say('up')}; exec sleep infinity'
ExecStopPost=/bin/sh -c '${say('down')}'
[X-Fleet]
${fleet}
`,
});

/** A service that takes two seconds to end, and logs all the time that it runs. */
const single = {
  name: 'single.service',
  file: `[Service]
ExecStart=/bin/sh -c 'trap "left=40" TERM; left=-1; while [ $$left -ne 0 ]; do ${say('up')}; sleep 0.05; left=$$((left - 1)); done'
ExecStopPost=/bin/sh -c '${say('down')}'
[X-Fleet]
OnPartition=stop
`,
};

/** Units that systemd stops only after all services, and so after musterd. */
const late = {
  'run-late.mount': '[Mount]\nWhat=tmpfs\nWhere=/run/late\nType=tmpfs\n',
  'late.socket': '[Socket]\nListenStream=/run/late.sock\nService=late.service\n',
  'late.path': '[Path]\nPathExists=/run/never\nUnit=late.service\n',
};

interface Sign {
  readonly what: string;
  readonly unit: string;
  /** Seconds of the clock that all machines share. */
  readonly at: number;
}

let cluster: Cluster;

async function signs(machine: number): Promise<readonly Sign[]> {
  const { socket } = cluster.at(machine);
  const text = await readFile(join(dirname(socket), 'journal'), 'utf8').catch(() => '');
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const [what = '', unit = '', at] = line.split(' ');
      return { what, unit, at: Number(at) };
    });
}

const others = (machine: number): number[] => [1, 2, 3].filter((each) => each !== machine);

async function placeOf(unit: string): Promise<number> {
  const [found, ...more] = await cluster.running([unit]);
  if (found !== undefined && more.length === 0) return found.machine;
  throw new Error(`${unit} runs on ${JSON.stringify([found, ...more])}`);
}

/** Waits until each unit has logged a start on another machine, after `since`. */
async function upElsewhere(
  units: readonly string[],
  machine: number,
  since: number,
): Promise<readonly Sign[]> {
  return waitFor(
    `${units.length} units to be up elsewhere`,
    async (): Promise<Probed<readonly Sign[]>> => {
      const said = (await Promise.all(others(machine).map(signs))).flat();
      const up = units.map((unit) =>
        said.find((sign) => sign.what === 'up' && sign.unit === unit && sign.at > since),
      );
      const there = up.filter((sign) => sign !== undefined);
      if (there.length === units.length) return { done: true, value: there };
      const missing = units.filter((unit) => !there.some((sign) => sign.unit === unit));
      return { done: false, saw: `missing: ${missing.join(', ')}` };
    },
    60_000,
  );
}

const uptime = async (machine: number): Promise<number> =>
  Number(await cluster.lab.sh(machine, 'cut -d" " -f1 /proc/uptime'));

describe.each(labSystems)('on %s', (system) => {
  beforeAll(async () => {
    cluster = await Cluster.up(3, { system });
  });
  afterAll(() => cluster?.lab.down());

  test('a machine that shuts down hands its units over when the last one has ended', async () => {
    const group = Array.from({ length: 19 }, (_, i) => `with-${i}.service`);
    await cluster.launch([
      single,
      ...group.map((name) => service(name, 'MachineOf=single.service')),
    ]);
    const units = [...group, 'single.service'];
    const machine = await placeOf('single.service');
    const began = await uptime(machine);
    await cluster.lab.sh(machine, 'systemctl poweroff');
    const up = await upElsewhere(units, machine, began);
    await cluster.lab.untilOff(machine);
    const there = await signs(machine);
    const ended = there.filter(({ what, at }) => what === 'down' && at > began);
    expect(ended.map(({ unit }) => unit).sort()).toEqual([...units].sort());
    const lastEnd = Math.max(...ended.map(({ at }) => at));
    expect(Math.min(...up.map(({ at }) => at))).toBeGreaterThan(lastEnd);
    const lastSign = Math.max(...there.filter(({ unit }) => unit === single.name).map((s) => s.at));
    const first = up.find(({ unit }) => unit === single.name);
    expect(first?.at).toBeGreaterThan(lastSign);
    await cluster.lab.boot(machine);
    await cluster.settled();
    await cluster.destroy(units);
  });

  test('a job with Once=yes is not repeated by a reboot, or by a service that requires it [nightly]', async () => {
    const job = (last: string) => ({
      name: 'job.service',
      replace: true,
      file: `[Service]\nType=oneshot\nDynamicUser=yes\nEnvironment=PATH=/nowhere\nExecStartPre=+/bin/sh -c 'echo ran %n 0 >> ${journal}'\nExecStart=/bin/${last}\n[X-Fleet]\nOnce=yes\n`,
    });
    const after = 'MachineOf=job.service\n[Unit]\nRequires=job.service\nAfter=job.service';
    const runs = async (machines: readonly number[]): Promise<number> =>
      (await Promise.all(machines.map(signs))).flat().filter(({ what }) => what === 'ran').length;
    await cluster.launch([job('true'), service('app.service', after)]);
    const first = await placeOf('app.service');
    await cluster.lab.sh(first, 'systemctl start job.service; systemctl restart app.service');
    expect(await runs([1, 2, 3])).toBe(1);
    const began = await uptime(first);
    await cluster.lab.sh(first, 'systemctl reboot');
    await upElsewhere(['app.service'], first, began);
    await cluster.settled();
    await cluster.wait(['job.service', 'app.service'], { until: 'launched' });
    expect(await runs(others(first))).toBe(0);
    await cluster.launch([{ name: 'job.service', restart: true }]);
    expect(await runs(others(first))).toBe(1);
    await expect(cluster.launch([job('false')])).rejects.toThrow('its run has failed (1/FAILURE)');
    const { machine } = (await cluster.states()).find(({ unit }) => unit === 'job.service') ?? {};
    const second = cluster.numbers.get(machine ?? '') ?? 0;
    await expect(cluster.lab.sh(second, 'systemctl restart app.service')).rejects.toThrow(
      'dependency',
    );
    expect(await runs(others(first))).toBe(2);
    await cluster.destroy(['job.service', 'app.service']);
  });

  /**
   * Starts units that can run only on this machine, and waits until they have logged their start.
   */
  async function pin(machine: number): Promise<string> {
    const { id } = cluster.at(machine);
    const fleet = `MachineID=${id}`;
    await cluster.launch([service('late.service', fleet)], 'loaded');
    const files = Object.entries(late).map(([name, file]) => {
      return { name, file: `${file}[X-Fleet]\n${fleet}\n` };
    });
    const earlier = await countStarts(machine, 0);
    await cluster.launch([service('pinned.service', fleet), ...files]);
    await untilStarts(machine, 0, earlier + 1);
    return id;
  }

  async function countStarts(machine: number, since: number): Promise<number> {
    const said = await signs(machine);
    return said.filter(
      ({ what, unit, at }) => what === 'up' && unit === 'pinned.service' && at > since,
    ).length;
  }

  /** Waits for at least this number of starts, and returns how many there are. */
  function untilStarts(machine: number, since: number, count: number): Promise<number> {
    const probe = async (): Promise<Probed<number>> => {
      const starts = await countStarts(machine, since);
      return starts >= count ? { done: true, value: starts } : { done: false, saw: `${starts}` };
    };
    return waitFor(`${count} starts of pinned.service`, probe, 30_000);
  }

  const reboots = system === 'host' ? ['reboot'] : ['reboot', 'soft-reboot'];
  test.each(reboots)(
    'after a %s the units that are still assigned to the machine are started once [nightly]',
    async (how) => {
      const id = await pin(2);
      const before = (await (await cluster.api(1)).machines()).find((machine) => machine.id === id);
      const began = await uptime(2);
      await cluster.lab.sh(2, `systemctl ${how}`);
      const after = await waitFor(
        `machine 2 to be back from its ${how}`,
        async (): Promise<Probed<string>> => {
          const now = (await (await cluster.api(1)).machines()).find(
            (machine) => machine.id === id,
          );
          const isBack = now?.awaySince === null && now.bootId !== before?.bootId;
          return isBack
            ? { done: true, value: now.bootId }
            : { done: false, saw: JSON.stringify(now) };
        },
        60_000,
      );
      expect(after.endsWith('+1')).toBe(how === 'soft-reboot');
      await cluster.waitForActive('pinned.service', [2], 30_000, 1);
      await cluster.settled();
      const starts = await untilStarts(2, began, 1);
      // systemd-nspawn mounts an empty directory there at each boot.
      expect({ how, starts }).toEqual({ how, starts: 1 });
      await cluster.destroy(['pinned.service', 'late.service', ...Object.keys(late)]);
    },
  );

  test('after a cancelled shutdown, musterd starts the units again that had been stopped [nightly]', async () => {
    const { id } = cluster.at(2);
    const slow = "ExecStop=/bin/sh -c 'until test -e /run/go-on; do sleep 0.1; done'\n[X-Fleet]";
    const { name, file } = service('slow.service', `MachineID=${id}`);
    await cluster.launch([{ name, file: file.replace('[X-Fleet]', slow) }]);
    await pin(2);
    const began = await uptime(2);
    await cluster.lab.sh(2, 'systemctl poweroff');
    await cluster.lab.sh(2, 'while systemctl --quiet is-active pinned.service; do sleep 0.1; done');
    await cluster.lab.sh(
      2,
      'systemctl cancel; touch /run/go-on; while [ "$(systemctl is-active musterd)" != inactive ]; do sleep 0.1; done',
    );
    await cluster.lab.sh(2, 'systemctl start musterd');
    await cluster.settled();
    expect(await untilStarts(2, began, 1)).toBe(1);
  });
});
