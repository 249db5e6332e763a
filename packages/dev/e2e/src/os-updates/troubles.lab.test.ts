// lab: 180 s
// needs: root:trixie
// suite: nightly
import { downtimesOf, stageUpdate } from '@muster/lab/fixtures/fake-os';
import { server, UpdateLab } from '@muster/lab/fixtures/update-lab';
import type { Row } from '@muster/lab/fixtures/update-lab';
import { Lab, labSystems, waitFor } from '@muster/lab/lab';

/* Three machines with a member of etcd in each. Each test goes on where the one before has ended. */

jest.setTimeout(240_000);

const lab = new Lab();
let site: UpdateLab;

beforeAll(async () => {
  site = await UpdateLab.up(lab, 3, { system: labSystems.at(-1) ?? 'host' });
  await site.moveEtcdInside();
});
afterAll(() => lab.down());

/** Waits until this is said of machine 1. The others must not have begun. */
async function untilFirst(state: Row['state'], words: RegExp): Promise<void> {
  const [, ...others] = await site.until(
    `machine 1 to be ${state}: ${String(words)}`,
    ([first]) => {
      return first?.state === state && words.test(`${first.why}; ${first.problem}`);
    },
  );
  expect(others).toMatchObject([
    { task: null, version: '2.0' },
    { task: null, version: '2.0' },
  ]);
}

async function untilTrue(what: string, check: () => Promise<boolean>): Promise<void> {
  await waitFor(
    what,
    async () => ((await check()) ? { done: true, value: null } : { done: false, saw: 'not yet' }),
    60_000,
  );
}

function setUpdatesKey(machine: number, yaml: string): Promise<string> {
  const file = '/etc/muster/musterd.yaml';
  return lab.sh(
    machine,
    `sed -i '/^updates:/d' ${file}; echo 'updates: { ${yaml} }' >> ${file}; systemctl reload musterd`,
  );
}

test('of three instances that exclude each other, two answer all through an update', async () => {
  await site.onAll((machine) => stageUpdate(lab, machine, '2.0', 'debian'));
  // This machine has to reboot without logind.
  await lab.sh(2, 'systemctl mask --now systemd-logind');
  await site.cluster.launch(
    [1, 2, 3].map((i) => server(`db@${i}.service`, '800%i', 'Conflicts=db@*.service')),
  );
  const poller = await site.poll([8001, 8002, 8003]);
  await site.musterctl('updates', 'set', 'slots=2', 'settle=2s');
  const updating = site.until('the update', (rows) => site.haveVersion(rows, '2.0'), 150_000);
  await Promise.allSettled([updating]);
  const polled = await poller.stop();
  await updating;
  const outages = [...polled.values()]
    .map(({ misses }) => ({ from: Math.min(...misses), to: Math.max(...misses) }))
    .sort((a, b) => a.from - b.from);
  const times = outages.flatMap(({ from, to }) => [from, to]);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
  expect((await site.downtimes()).map(({ machine }) => machine)).toEqual(site.all);
});

test('while a member of etcd is down, no machine with another one begins', async () => {
  await lab.sh(3, 'systemctl stop member');
  await Promise.all([1, 2].map((machine) => stageUpdate(lab, machine, '3.0', 'flatcar')));
  await site.until('both to wait for the member', (rows) =>
    rows
      .slice(0, 2)
      .every(
        ({ state, why }) => state === 'waiting' && why === 'the member m3 of etcd does not answer',
      ),
  );
});

test('a machine with the permission waits for an inhibitor', async () => {
  await lab.sh(
    1,
    'systemd-run -u backup systemd-inhibit --what=shutdown --who=backup --why=copying sleep infinity',
  );
  await untilTrue('the lock', async () =>
    (await lab.sh(1, 'systemd-inhibit --list')).includes('copying'),
  );
  await lab.sh(3, 'systemctl start member');
  await untilFirst('rebooting', /backup blocks the shutdown \(copying\)/);
});

test('it stays up while etcd has no quorum', async () => {
  await Promise.all([2, 3].map((machine) => lab.sh(machine, 'systemctl kill -s STOP member')));
  await lab.sh(
    1,
    "echo 'log: { level: debug }' >> /etc/muster/musterd.yaml; systemctl reload musterd; systemctl stop backup",
  );
  const since = `@${Math.floor(Date.now() / 1000)}`;
  const log = (): Promise<string> => lab.sh(1, `journalctl -u musterd -o cat --since ${since}`);
  await untilTrue('an attempt that fails', async () =>
    (await log()).includes('etcd has not confirmed the permission'),
  );
  expect(await log()).not.toContain('rebooting this machine');
  expect(await downtimesOf(lab, 1)).toHaveLength(1);
});

test('a machine that does not come back keeps its slot', async () => {
  // Its next boot will have the old version.
  await lab.sh(1, 'echo 2.0 > /var/lib/next-version');
  await setUpdatesKey(1, 'reboot: systemctl poweroff');
  await Promise.all([2, 3].map((machine) => lab.sh(machine, 'systemctl kill -s CONT member')));
  await lab.untilOff(1);
  await untilFirst('rebooting', /not back/);
});

test('the old version stops the update', async () => {
  await lab.boot(1);
  await untilFirst('checking', /still 2\.0, 3\.0 was expected/);
});

test('so do another boot and a failed unit of the host', async () => {
  await lab.try(
    1,
    String.raw`echo 3.0 > /var/lib/next-version
    printf '[Service]\nExecStart=false\n' > /etc/systemd/system/broken.service
    systemctl add-wants multi-user.target broken.service
    systemctl reboot`,
  );
  await untilFirst('checking', /broken.service of the host has failed.*booted again/);
  expect(await site.musterctl('updates')).toContain('broken.service');
});

test('when the machine is well, the update goes on by itself', async () => {
  await lab.sh(1, 'systemctl reset-failed broken');
  await site.until('both to be updated', (rows) =>
    rows.slice(0, 2).every(({ state, version }) => state === 'updated' && version === '3.0'),
  );
  expect((await site.downtimes()).map(({ machine }) => machine)).toEqual([1, 1, 1, 2, 2, 3]);
});
