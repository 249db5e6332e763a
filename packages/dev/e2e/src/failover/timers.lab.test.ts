// lab: 40 s
// needs: root:trixie
// suite: nightly
import { Cluster } from '@muster/lab/cluster';
import { untilText } from '@muster/lab/lab';

jest.setTimeout(240_000);

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.up(2, { system: 'trixie' });
});
afterAll(() => cluster?.lab.down());

const musterctl = (command: string): Promise<string> => cluster.lab.sh(1, `musterctl ${command}`);
const runsOn = (machine: number) => cluster.lab.sh(machine, 'touch /run/runs; cat /run/runs');

async function untilTimersAre(machine: number, state: string): Promise<void> {
  const command = 'systemctl show -P SubState plain.timer strict.timer';
  await untilText(() => cluster.lab.sh(machine, command), new RegExp(`^(?:${state}\\s*){2}$`));
}

test('a timer stops while its machine is cut off, and its run is made up for or reported', async () => {
  await musterctl(`cordon ${cluster.at(1).id}`);
  const due = new Date(Date.now() + 35_000);
  const time = due.toISOString().slice(0, 19).replace('T', ' ');
  for (const [name, option] of Object.entries({ plain: '', strict: 'Persistent=no' })) {
    const job = `[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo ${name} >>/run/runs'\n`;
    const timer = `[Timer]\nOnCalendar=${time} UTC\nAccuracySec=1ms\n${option}\n[X-Fleet]\nMachineOf=${name}.service\n`;
    await cluster.launch([{ name: `${name}.service`, file: job }], 'loaded');
    await cluster.launch([{ name: `${name}.timer`, file: timer }]);
  }
  await cluster.lab.cut(2);
  await untilTimersAre(2, 'dead');
  await cluster.lab.mend(2);
  await untilTimersAre(2, 'waiting');

  await cluster.lab.cut(2);
  await untilTimersAre(2, 'dead');
  await untilText(async () => String(Date.now() > due.getTime()), 'true');
  await musterctl(`uncordon ${cluster.at(1).id}`);
  await untilTimersAre(1, 'elapsed');
  await untilText(() => musterctl('status || true'), /strict.timer has missed a run/);
  await untilText(() => musterctl('list-timers --no-legend --fields=result'), /^success\s+-\s*$/);
  expect([(await runsOn(1)).trim(), (await runsOn(2)).trim()]).toEqual(['plain', '']);
});

test('a restart of a timer that has fired does not look like another run', async () => {
  const shown = (): Promise<string> => musterctl('list-timers -o json');
  const lastOf = (text: string): unknown[] =>
    JSON.parse(text).map(({ last, run }: { last: unknown; run: unknown }) => [last, run]);
  const before = await shown();
  await musterctl('restart plain.timer');
  // A restart of musterd makes it read the timer anew.
  await cluster.lab.sh(1, 'systemctl restart musterd');
  await musterctl('restart strict.timer');
  expect(lastOf(await shown())).toEqual(lastOf(before));
});
