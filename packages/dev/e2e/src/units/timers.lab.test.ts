// lab: 30 s
import { Cluster } from '@muster/lab/cluster';
import { untilText } from '@muster/lab/lab';

// Each timer has one time. A slow computer changes which machine runs a job, but never how often.

jest.setTimeout(240_000);

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.up(2);
});
afterAll(() => cluster?.lab.down());

const musterctl = (command: string): Promise<string> => cluster.lab.sh(1, `musterctl ${command}`);
const id = (machine: number): string => cluster.at(machine).id;

async function untilListed(
  pattern: string,
  fields: string,
  wanted: string | RegExp,
): Promise<void> {
  const command = `list-timers --no-legend --full --fields=${fields} '${pattern}'`;
  await untilText(async () => (await musterctl(command)).replace(/\s+/g, ' '), wanted);
}

/**
 * Starts timers on machine 2. Their stamps are old there, so that a late start misses no time.
 * @param jobs - name → seconds from now, the end of the job's script, and its `[Unit]` options
 */
async function launch(jobs: Record<string, readonly [number, string?, string?]>): Promise<void> {
  const all = Object.entries(jobs);
  const stamps = all.map(([name]) => `stamp-${name}.timer`).join(' ');
  const directory = '/var/lib/systemd/timers';
  await cluster.lab.sh(2, `mkdir -p ${directory}; cd ${directory}; touch -d yesterday ${stamps}`);
  await musterctl(`cordon ${id(1)}`);
  const services = all.map(([name, [, script = 'true', options = '']]) => ({
    name: `${name}.service`,
    file: `[Unit]\n${options}\n[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo ${name} >> /var/lib/runs; ${script}'\n`,
  }));
  await cluster.launch(services, 'loaded');
  await cluster.launch(
    all.map(([name, [seconds]]) => {
      const time = new Date(Date.now() + seconds * 1000).toISOString().slice(0, 19);
      return {
        name: `${name}.timer`,
        file: `[Timer]\nOnCalendar=${time.replace('T', ' ')} UTC\nAccuracySec=1ms\nPersistent=yes\n[X-Fleet]\nMachineOf=${name}.service\n`,
      };
    }),
  );
  await musterctl(`uncordon ${id(1)}`);
}

/** Waits until these timers have nothing left to do on the machine. */
async function untilElapsed(machine: number, names: readonly string[]): Promise<void> {
  const command = `systemctl show -P SubState ${names.map((name) => `${name}.timer`).join(' ')}`;
  await untilText(() => cluster.lab.sh(machine, command), /^(?:elapsed\s*)+$/);
}

async function runsOn(machine: number): Promise<string[]> {
  const text = await cluster.lab.sh(machine, 'touch /var/lib/runs; cat /var/lib/runs');
  return text.split('\n').filter((line) => line !== '');
}

const drained = ['d-0', 'd-1', 'd-2', 'd-3', 'd-4', 'd-5'];

test('a timer that is drained before, at or after its time, and moved back, triggers once', async () => {
  await launch({
    'd-0': [-1, 'test -e /run/mended'],
    'd-1': [2, 'sleep 2'],
    'd-2': [3],
    'd-3': [4],
    'd-4': [5],
    'd-5': [10],
  });
  await untilListed('d-0', 'result', '1/FAILURE');
  await musterctl(`drain ${id(2)}`);
  await untilElapsed(1, drained);
  await musterctl(`uncordon ${id(2)}`);
  await musterctl(`drain ${id(1)}`);
  await untilElapsed(2, drained);
  expect([...(await runsOn(1)), ...(await runsOn(2))].sort()).toEqual(drained);
  await untilListed('d-*', 'last,result', /^\w+ ago 1\/FAILURE(?: \w+ ago success){5}$/);
  await untilText(() => musterctl('status || true'), /The last run of d-0.service has failed/);
});

test('a timer whose machine dies before or after its time triggers once [nightly]', async () => {
  await launch({
    'k-dies': [-1, 'sleep infinity'],
    'k-done': [-1],
    'k-far': [7000],
    'k-needs': [-1, 'true', 'Requisite=d-5.service\nAfter=d-5.service'],
    'k-skips': [-1, 'true', 'ConditionPathExists=/none'],
  });
  await untilListed('k-*', 'result', 'running success - dependency condition');
  await untilListed('k-far', 'next,last', 'in 1h -');
  await launch({ missed: [8] });
  // A slow test could otherwise cut the power at the very moment of the trigger.
  await cluster.lab.sh(2, 'systemctl stop missed.timer');
  await untilText(async () => [...(await cluster.keys()).keys()].join(), /timer\/missed/);
  await untilListed('missed', 'next,result', /^- (?:-|success)$/);
  // The leader stores what it knows of timers before it assigns another unit.
  await cluster.launch([{ name: 'later.target', file: '[Unit]\nDescription=later\n' }], 'loaded');
  const before = await runsOn(2);
  await cluster.lab.kill(2);
  const ran = [...drained, 'k-dies', 'k-done', 'missed'];
  await untilElapsed(1, ran);
  expect([...before, ...(await runsOn(1))].sort()).toEqual(ran);
  await untilListed('k-dies', 'machine,result,ran-on', `${id(1)} unknown ${id(2)}`);
  await untilText(() => musterctl('status || true'), /k-dies.service has an unknown result/);
});

test('a good run by hand ends the problem [nightly]', async () => {
  await cluster.lab.sh(1, 'touch /run/mended');
  await cluster.lab.sh(
    1,
    'busctl call org.freedesktop.systemd1 /org/freedesktop/systemd1 org.freedesktop.systemd1.Manager StartUnit ss d-0.service replace',
  );
  await untilListed('d-0', 'result', 'success');
  await untilText(() => musterctl('status | grep -c d-0.service || true'), '0');
});

test('the record of a timer ends with the unit [nightly]', async () => {
  const isStored = async () => String((await cluster.keys()).has('/muster/timer/d-0.timer'));
  expect(await isStored()).toBe('true');
  await cluster.destroy(['d-0.timer']);
  await untilText(isStored, 'false');
});

test('a reload does not count OnActiveSec= anew, but a restart of the timer does [nightly]', async () => {
  const runs = () => cluster.lab.sh(1, 'touch /run/first.runs; wc -l < /run/first.runs');
  const times = () => cluster.lab.sh(1, 'systemctl show -P TimersMonotonic first.timer');
  const job = `[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo >> /run/first.runs'\n`;
  const here = `[X-Fleet]\nMachineID=${id(1)}\n`;
  const timer = '[Timer]\nOnActiveSec=1s\nOnUnitActiveSec=10h\nAccuracySec=1ms\n';
  await cluster.launch([{ name: 'first.service', file: job + here }], 'loaded');
  await cluster.launch([{ name: 'first.timer', file: timer + here }]);
  await untilText(runs, '1');

  await untilText(times, /^\{ OnUnitActiveUSec=10h [^{]*$/);
  await cluster.lab.sh(1, 'systemctl daemon-reload');
  await untilListed('first', 'next', /in (?:9|10)h/);
  expect(await runs()).toBe('1');

  await musterctl('restart first.timer');
  await untilText(runs, '2');
  await cluster.destroy(['first.timer', 'first.service']);
  expect(await cluster.lab.sh(1, 'find /run -name "first.timer*"')).toBe('');
});
