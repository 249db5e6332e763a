import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { recordVersion } from '@muster/core/model/releases';
import { until } from '../../../../registry/src/testing/fixture.ts';
import { m1, m2, simple, useCliCluster } from '../testing/cli-cluster.ts';

const cli = useCliCluster();
const newer = '[Service]\nExecStart=/bin/sleep 2\n';
const lost = { id: 'c'.repeat(32), hostname: 'm3', role: 'server', address: null } as const;

const hold = (): string => JSON.parse(cli().cluster.store.value('/muster/restore') ?? '').hold;

/** Ends the hold when it is accepted, as the leader does. */
async function leader(): Promise<void> {
  await until('the restore to be accepted', () => hold() === 'accepted');
  await cli().cluster.restore({ hold: 'over' });
}

beforeEach(async () => {
  const { cluster, kept } = cli();
  cluster.behaviour = null;
  const old = { name: 'old.service', file: simple, desiredState: 'launched' };
  await cli().musterctl('start', '--no-block', cli().unitFile(old.name, old.file));
  await cluster.assign(old.name, m2);
  await kept.keep('api.service', m1, newer);
  await cluster.restore({ machines: [lost] });
});

const table = `UNIT         MACHINE  WILL
api.service  host-12  be unmanaged: the backup does not know it
old.service  host-56  start: only the backup has it
To keep a unit from starting, stop it first: musterctl stop UNIT
The units of m3 will start elsewhere.
`;

test('accept changes nothing without a yes, and other verbs name it', async () => {
  expect(await cli().musterctl('accept')).toMatchObject({ status: 2, out: table });
  expect(await cli().musterctl('accept', '--dry-run')).toEqual({ status: 0, out: table, err: '' });
  expect(await cli().onTerminal('musterctl', ['accept'], {}, 'n\n')).toContain('this machine off?');
  expect(await cli().musterctl('restart', 'old')).toMatchObject({
    status: 1,
    err: expect.stringContaining('run "musterctl accept"'),
  });
  expect(hold()).toBe('held');
});

test.each(['stop', 'unload', 'destroy'])(
  '%s returns at once, and accept shows it',
  async (verb) => {
    await cli().kept.keep('old.service', m2, newer);
    expect(await cli().musterctl(verb, 'old')).toMatchObject({
      status: 0,
      err: 'The cluster was restored, so this takes effect with "musterctl accept".\n',
    });
    expect((await cli().musterctl('accept', '--dry-run')).out).toMatch(/^old.* be stopped: that/m);
  },
);

test('accept names rollout undo, which returns at once, and then shows it', async () => {
  const run = (line: string) => cli().musterctl(...line.split(' '));
  await cli().cluster.restore({ hold: 'over' });
  for (const name of ['web', 'bad']) {
    cli().unitFile(`units/${name}.service`, simple);
    await run('apply --yes --no-block --project shop units');
  }
  await cli().cluster.restore({ hold: 'held', firstRevision: cli().cluster.store.revision });
  expect((await run('accept --dry-run')).out).toMatch(/bad\.service.*musterctl rollout undo/s);
  expect(await run('rollout undo shop 1')).toMatchObject({
    status: 0,
    err: expect.stringContaining('takes effect with "musterctl accept"'),
  });
  expect((await run('rollout undo shop 1')).status).toBe(0);
  const { out } = await run('accept --dry-run');
  expect(out).toContain('The rollout of shop is rolled back');
  expect(out).not.toContain('bad.service');
});

test('accept waits for the end of the hold, can be repeated, and lists the kept units', async () => {
  const first = await cli().musterctl('accept', '--yes', '--timeout', '0.5');
  expect(first).toMatchObject({
    status: 1,
    err: expect.stringContaining('scheduling is still paused'),
  });
  const [second] = await Promise.all([cli().musterctl('accept', '-o', 'json'), leader()]);
  expect(JSON.parse(second.out)).toMatchObject({
    restore: { hold: 'over' },
    copies: [{ unit: 'api.service' }],
  });
  expect(second.err).toContain('api.service  host-12  the backup does not know it');
});

test('accept asks again if a machine has gone since the question', async () => {
  const { cluster } = cli();
  cluster.beforeWrite = async () => {
    cluster.beforeWrite = () => Promise.resolve();
    await cluster.removeMachine(m2);
    await cluster.restore();
  };
  const [{ status, out, err }] = await Promise.all([cli().musterctl('accept', '--yes'), leader()]);
  expect(err).toContain('more machines are missing by now');
  expect(out).toContain(
    'The units of 5678abcd and m3 will start elsewhere.\nScheduling is resumed.',
  );
  expect(status).toBe(0);
});

test('the verb takes no meaning from the --replace of others', async () => {
  expect(
    (await cli().musterctl('sub', '--replace=true', cli().unitFile('old.service', newer))).err,
  ).toContain('was restored');
  expect((await cli().musterctl('accept', '--yes', 'api')).status).toBe(2);
});

test('a sticky unit that starts has a warning', async () => {
  const { cluster } = cli();
  await cluster.restore({ hold: 'over' });
  const file = cli().unitFile('db.service', `${simple}[X-Fleet]\nSticky=yes\n`);
  expect(await cli().musterctl('start', '--no-block', file)).toMatchObject({ status: 0 });
  await cluster.restore({ hold: 'held' });
  expect((await cli().musterctl('accept', '--dry-run')).out).toMatch(/^db.*its data are old$/m);
});

test('a newer credential is named with its remedies, and --replace reverts it alone', async () => {
  const { cluster, kept } = cli();
  await cluster.restore({ hold: 'over' });
  const value = cli().unitFile('value', 'old');
  expect(await cli().musterctl('credential', 'set', 'key', value)).toMatchObject({ status: 0 });
  const credentials = [{ name: 'key', revision: cluster.store.revision + 1 }];
  cluster.addMachine(m1, null, { recordVersion, notes: { homes: [], runs: [], credentials } });
  await cluster.restore();
  const { out } = await cli().musterctl('accept');
  expect(out).toContain('The secret key is newer on host-12');
  expect(out).toContain('/var/lib/muster/credstore/key | musterctl secret set key\n');
  expect((await cli().musterctl('accept', '--replace', 'key')).status).toBe(2);
  expect((await cli().musterctl('accept', '--replace', '--yes', 'key')).out).toContain(
    'being restarted',
  );
  await cluster.restore();
  expect((await cli().musterctl('accept')).out).not.toContain('secret');
  expect(kept.isReleased('api.service', m1)).toBe(false);
});

test('many units are folded', async () => {
  const names = Array.from({ length: 50 }, (_, i) => `web@${i + 1}.service`);
  for (const name of names) await cli().kept.keep(name, m2, newer);
  const { out } = await cli().musterctl('accept', '--dry-run');
  expect(out).toMatch(/^web@\{1\.\.50\}\.service +host-56 +be unmanaged/m);
  expect(out.split('\n')).toHaveLength(8);
});

test('--save writes private files that start takes, and overwrites none', async () => {
  const file = path.join(cli().dir, 'kept/api.service');
  const save = () => cli().musterctl('accept', '--save', 'kept');
  expect((await save()).out).toContain('  musterctl start kept/api.service\n');
  expect([readFileSync(file, 'utf8'), statSync(file).mode & 0o777]).toEqual([newer, 0o600]);
  expect([(await save()).status, hold()]).toEqual([0, 'held']);
  await cli().cluster.restore({ hold: 'over' });
  expect((await cli().musterctl('start', '--no-block', 'kept/api.service')).status).toBe(0);
  expect((await cli().cluster.unit('api.service'))?.hash).toBe(
    cli().kept.files.get('api.service')?.hash,
  );

  cli().unitFile('kept/api.service', simple);
  expect(await cli().musterctl('accept', '--save', 'kept', '--replace', '--yes')).toMatchObject({
    status: 1,
    err: expect.stringContaining('kept/api.service exists with other content'),
  });
  expect([readFileSync(file, 'utf8'), cli().kept.isReleased('api.service', m1)]).toEqual([
    simple,
    false,
  ]);
});

test('--save takes only the files of kept units, with the text that runs', async () => {
  const { files } = cli().kept;
  const own = files.get('api.service') ?? { hash: '', text: '' };
  files.set('../out.service', own).set('api.service', { ...own, text: simple });
  expect(await cli().musterctl('accept', '--save', 'kept')).toMatchObject({
    status: 1,
    err: expect.stringContaining('host-12 does not have the file of api.service'),
  });
  expect(readdirSync(cli().dir, { recursive: true, encoding: 'utf8' }).sort()).toEqual([
    'kept',
    'muster.sock',
    'old.service',
  ]);
});

test('--replace asks, releases the named units, and waits for their machines', async () => {
  const { cluster, kept } = cli();
  await kept.keep('db.service', m1, newer);
  await cluster.restore({ hold: 'over' });
  expect((await cli().musterctl('accept', '--yes', '--replace', 'api', 'typo')).status).toBe(1);
  expect(await cli().musterctl('accept', '--replace', 'api')).toMatchObject({
    status: 2,
    out: expect.stringContaining('api.service  host-12  be stopped: the backup does not know it'),
  });
  expect(kept.isReleased('api.service', m1)).toBe(false);
  const replacing = cli().musterctl('accept', '--yes', '--replace', 'api');
  await until('the release', () => kept.isReleased('api.service', m1));
  await kept.end('api.service', m1);
  expect((await replacing).out).toMatch(/UNMANAGED BECAUSE\ndb.service [^\n]*\nAn unmanaged unit/);
  expect(kept.isReleased('db.service', m1)).toBe(false);
});

describe('--replace with several instances', () => {
  const [first, second, added] = ['web@1.service', 'web@2.service', 'web@3.service'];
  const released = () => [first, second, added].filter((name) => cli().kept.isReleased(name, m1));
  const replace = () => cli().musterctl('accept', '--yes', '--replace', 'web@*');

  /** Waits for the release, and reports the backup's version as the agent does. */
  async function revert(name: string, state = {}): Promise<void> {
    await until(`the release of ${name}`, () => released().includes(name));
    cli().cluster.report(await cli().cluster.assign(name, m1), state);
  }

  beforeEach(async () => {
    await cli().cluster.restore({ hold: 'over' });
    await cli().musterctl(
      'start',
      '--no-block',
      ...[first, second].map((name) => cli().unitFile(name, simple)),
    );
    for (const name of [first, second, added]) await cli().kept.keep(name, m1, newer);
  });

  test('reverts one at a time, and stops the others last', async () => {
    const replacing = replace();
    await until('the first release', () => released().length > 0);
    expect(released()).toEqual([first]);
    await revert(first);
    await until('the second release', () => released().length > 1);
    expect(released()).toEqual([first, second]);
    await revert(second);
    await until('the last release', () => released().length > 2);
    await cli().kept.end(added, m1);
    expect(await replacing).toMatchObject({ status: 0, err: '' });
  });

  test("reverts a credential before the units, because the backup's files may need it", async () => {
    const { cluster } = cli();
    await cli().musterctl('credential', 'set', 'key', cli().unitFile('value', 'old'));
    const credentials = [{ name: 'key', revision: cluster.store.revision + 1 }];
    cluster.addMachine(m1, null, { recordVersion, notes: { homes: [], runs: [], credentials } });
    await cluster.restore();
    const replacing = cli().musterctl('accept', '--yes', '--replace', 'web@*', 'key');
    await revert(first, { activeState: 'failed', subState: 'failed', result: 'exit-code' });
    expect(await replacing).toMatchObject({
      status: 1,
      out: expect.stringContaining('being restarted'),
    });
  });

  test('leaves the others running if the first one fails', async () => {
    const replacing = replace();
    await revert(first, { activeState: 'failed', subState: 'failed', result: 'exit-code' });
    expect(released()).toEqual([first]);
    expect(await replacing).toMatchObject({
      status: 1,
      err: expect.stringContaining('web@{2,3}.service'),
    });
    expect(released()).toEqual([first]);
  });
});

test('a kept unit without a record is shown, and stop names what ends it', async () => {
  await cli().cluster.restore({ hold: 'over' });
  for (const args of [
    ['list-units', '--state', 'kept'],
    ['status', 'api'],
    ['explain', 'api'],
  ]) {
    expect(await cli().musterctl(...args)).toMatchObject({
      status: 0,
      out: expect.stringMatching(/api\.service.*unmanaged .*since the restore/s),
    });
  }
  for (const verb of ['stop', 'start']) {
    expect(await cli().musterctl(verb, 'api')).toMatchObject({
      status: 1,
      err: expect.stringContaining('"musterctl destroy api.service" ends it'),
    });
  }
  expect((await cli().musterctl('destroy', '--no-block', 'a*')).status).toBe(0);
  expect(cli().kept.isReleased('api.service', m1)).toBe(true);
});
