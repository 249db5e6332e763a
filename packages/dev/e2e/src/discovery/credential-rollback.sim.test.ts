import { setCredential, undoCredential } from '@muster/control/credentials/write-credential';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const service = (fleet: string): string =>
  `[Service]\nExecStart=/bin/sleep infinity\nLoadCredential=db\n[X-Fleet]\n${fleet}\n`;
const checked = 'Check=tcp:80\nCheckStartSec=5s';

let cluster: MemoryCluster;
let isDatabaseDown: boolean;
/** Each start of a unit, with the value that it has got. */
let starts: string[];

async function begin(machines: number, units: Readonly<Record<string, string>>): Promise<void> {
  cluster = new MemoryCluster(machines);
  [isDatabaseDown, starts] = [false, []];
  for (const { systemd, prober, credentials } of cluster.machines) {
    const values = new Map<string, string | undefined>();
    systemd.onJobEnd(({ unit, type }) => {
      if (type === 'stop') return;
      values.set(unit, credentials.installed.get('db'));
      starts.push(`${unit} ${values.get(unit)}`);
    });
    prober.probe = async ({ unit }) =>
      isDatabaseDown || values.get(unit)?.startsWith('bad') === true
        ? { type: 'failed', fault: { code: 'status', question: 'GET /up', answer: '500' } }
        : { type: 'passed' };
  }
  await cluster.start();
  await set('good');
  for (const [name, fleet] of Object.entries(units)) await cluster.write(name, service(fleet));
  await cluster.clock.advance(20_000);
  starts = [];
}
afterEach(() => cluster.stop());

const registry = () => cluster.machine(1).registry.units;
const origin = () => ({ by: 'test', at: cluster.clock.now() });
const stored = async () => String((await registry().credentials.read('db'))?.value);

async function set(text: string, { keepsPrevious = true, ms = 60_000 } = {}): Promise<void> {
  const write = { name: 'db', value: Buffer.from(text), origin: origin(), restartsUnits: true };
  await setCredential(registry(), { ...write, keepsPrevious });
  await cluster.clock.advance(ms);
}

async function undo(isForced = false): Promise<string> {
  const { result } = await undoCredential(registry(), { name: 'db', origin: origin(), isForced });
  await cluster.clock.advance(60_000);
  return result;
}

test('a value that fails its first check goes back, and reaches no other unit', async () => {
  await begin(1, { 'a@1.service': checked, 'a@2.service': checked });
  await set('bad');
  expect(await stored()).toBe('good');
  expect(starts.filter((each) => each.endsWith('bad'))).toEqual(['a@1.service bad']);
  expect(starts).toContain('a@1.service good');
  expect(await registry().credentials.record('db')).toMatchObject({
    rollback: 'a@1.service has failed with the new value',
  });
});

test('so does one that fails on the machine to which the only instance moves', async () => {
  await begin(2, { 'a.service': checked });
  await set('bad');
  expect(await stored()).toBe('good');
  expect(await cluster.states('a.service')).toMatchObject([{ check: { status: 'passing' } }]);
});

test('an undo after the rollback changes nothing, unless it is forced', async () => {
  await begin(1, { 'a.service': checked });
  isDatabaseDown = true;
  await set('new', { ms: 20_000 });
  isDatabaseDown = false;
  expect([await undo(), await stored()]).toEqual(['unchanged', 'good']);
  expect([await undo(true), await stored()]).toEqual(['updated', 'new']);
});

test('a value stays once a check has passed with it, and nothing restarts for that', async () => {
  await begin(1, { 'a.service': checked });
  await set('new');
  isDatabaseDown = true;
  await cluster.clock.advance(60_000);
  expect([await stored(), starts]).toEqual(['new', ['a.service new']]);
});

test('a value that is set while checks fail is not blamed', async () => {
  await begin(1, { 'a.service': checked });
  isDatabaseDown = true;
  await cluster.clock.advance(30_000);
  await set('new');
  expect(await stored()).toBe('new');
});

test('with Rollback=no the value stays, and a second wrong one does not cost the good one', async () => {
  await begin(1, { 'a.service': `${checked}\nRollback=no` });
  await set('bad');
  await set('bad too');
  expect(await stored()).toBe('bad too');
  await undo();
  expect([await stored(), starts.at(-1)]).toEqual(['good', 'a.service good']);
});

test('a discarded value does not come back', async () => {
  await begin(1, { 'a.service': checked });
  await set('bad', { keepsPrevious: false });
  expect(await stored()).toBe('bad');
  await expect(undo()).rejects.toThrow('no previous value of db is kept');
});
