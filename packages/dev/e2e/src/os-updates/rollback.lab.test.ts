// lab: 60 s
// needs: root:bare-trixie deb
import { Cluster } from '@muster/lab/cluster';
import { AptRepository } from '@muster/lab/fixtures/apt-repository';
import { writing } from '@muster/lab/fixtures/fake-os';
import { Outside } from '@muster/lab/fixtures/outside';
import type { Program } from '@muster/lab/fixtures/outside';
import { Lab, untilText, waitFor } from '@muster/lab/lab';
import type { OsUpdatesBody } from '@muster/protocol/bodies';
import { PageCommands } from '../install/page-commands.ts';

jest.setTimeout(900_000);

type Rollout = NonNullable<OsUpdatesBody['packageRollouts']>[number];

const lab = new Lab();
let outside: Outside;
let cluster: Cluster;
let repository: AptRepository;
let webhook: Program;
let all: number[];
/** The latest version of both packages. Only `other` ever keeps a new one. */
let version: number;

const working = { '/usr/bin/app': '#!/bin/sh\nexec sleep infinity' };
// The machines have no `ip`, so perl takes the interface down with SIOCSIFFLAGS.
const cutNetwork = `#!/usr/bin/perl
socket(S, 2, 2, 0); ioctl(S, 0x8914, $flags = pack("a16 x24", "eth0")) or die $!`;
const defects = {
  'a failing postinst': {
    files: { '/DEBIAN/postinst': '#!/bin/sh\nexit 1' },
    why: 'post-installation script',
  },
  'a cut network': {
    files: { '/DEBIAN/postinst': cutNetwork },
    why: 'Nothing answered on its network',
  },
  'a musterd that cannot start': {
    files: {
      '/usr/lib/systemd/system/musterd.service.d/app.conf': '[Service]\nExecStartPre=/bin/false\n',
    },
    why: 'musterd did not run',
  },
  'a crash in the soak': {
    files: { '/usr/bin/app': '#!/bin/sh\nsleep 8; exit 1' },
    why: 'During the soak, app@',
  },
};

const musterctl = (words: string): Promise<string> => lab.sh(1, `musterctl ${words} 2>&1`);

async function expectOnAll(command: string, output: string): Promise<void> {
  expect(await Promise.all(all.map((machine) => lab.sh(machine, command)))).toEqual(
    all.map(() => output),
  );
}

function expectVersions(other: number): Promise<void> {
  return expectOnAll('dpkg --audit; cd /usr/share; paste app/version other/version', `1\t${other}`);
}

/** Asks the machines in turn, because any of them may be down. */
function until(what: string, isDone: (rollout: Rollout) => boolean): Promise<Rollout> {
  let turn = 0;
  const probe = async () => {
    const body = await (await cluster.api((turn++ % all.length) + 1)).updates();
    const [rollout] = body.packageRollouts ?? [];
    return rollout !== undefined && body.silentSince === undefined && isDone(rollout)
      ? { done: true as const, value: rollout }
      : { done: false as const, saw: JSON.stringify(body) };
  };
  return waitFor(what, probe, 400_000);
}

async function boot(machines: number): Promise<void> {
  outside = new Outside(lab);
  const options = { servers: machines, netAdmin: true, env: { MUSTER_MACHINE_TTL: '20s' } };
  cluster = await Cluster.up(machines, options, lab);
  all = [...cluster.numbers.values()];
  version = 0;
  repository = await AptRepository.serve(cluster, outside);
  await publish({});
  await Promise.all(
    all.map((machine) => lab.sh(machine, 'apt-get update && apt-get install -y app other')),
  );
  const file = '[Service]\nExecStart=/usr/bin/app\nRestart=always\n';
  await cluster.launch(all.slice(0, 2).map((i) => ({ name: `app@${i}.service`, file })));
  const window = `${(new Date().getUTCHours() + 12) % 24}:00/1h`;
  await musterctl(`updates set install=all rollback=on settle=1s window=${window}`);
  await until('the first freeze', ({ stage }) => stage === 'done');
}

async function shutDown(): Promise<void> {
  await outside.close();
  await lab.down();
}

async function publish(files: Record<string, string>): Promise<void> {
  version += 1;
  await repository.publish('app', String(version), { files: { ...working, ...files } });
  await repository.publish('other', String(version));
}

async function rollOut(files: Record<string, string>): Promise<void> {
  await publish(files);
  await musterctl('updates set soak=10min');
  await musterctl('updates start');
}

async function shortenGuards(): Promise<void> {
  const directory = '/etc/systemd/system/muster-update-guard.service.d';
  const files = writing({
    [`${directory}/test.conf`]: '[Service]\nEnvironment=MUSTER_GUARD_SECONDS=50',
  });
  await expectOnAll(files, '');
}

/** Waits for the end of the rollback, and returns the number of its machine. */
async function expectRolledBack(why: string): Promise<number> {
  const { canary } = await until('the end of the rollback', (rollout) =>
    ['done', 'failed'].includes(rollout.canary?.undos?.[0]?.stage ?? ''),
  );
  expect(canary).toMatchObject({
    failure: expect.stringContaining(why),
    undos: [{ stage: 'done' }],
  });
  await cluster.settled();
  await expectVersions(version - 1);
  expect(await musterctl('list-machines')).not.toMatch(/cordon|drain|reboot/);
  for (const i of all.slice(0, 2)) await cluster.waitForActive(`app@${i}.service`, all, 60_000, 1);
  return cluster.numbers.get(canary?.machine ?? '') ?? 0;
}

async function followRunbook(canary: number): Promise<void> {
  await musterctl('updates set soak=1s');
  const page = new PageCommands(lab, ['guides/os-updates.md']);
  page.words.set('2', String(version));
  await page.follow('An update has failed', { m1: await lab.machine(canary) });
  await until('the other package everywhere', ({ stage }) => stage === 'done');
  await cluster.settled();
  await expectVersions(version);
  for (const machine of all)
    await untilText(() => lab.sh(machine, 'test -e /.muster-undo || echo discarded'), 'discarded');
}

describe('a single server', () => {
  beforeAll(() => boot(1));
  afterAll(shutDown);

  test('takes a failing postinst back, and the runbook installs the rest', async () => {
    expect(await musterctl('updates')).toMatch(/^Rollback on \S+: packages, but not a system/m);
    const { files, why } = defects['a failing postinst'];
    await rollOut(files);
    await followRunbook(await expectRolledBack(why));
  });

  test('[nightly] takes a broken musterd back by itself', async () => {
    await shortenGuards();
    const { files, why } = defects['a musterd that cannot start'];
    await rollOut(files);
    await followRunbook(await expectRolledBack(why));
  });

  test('[nightly] takes an update back on request', async () => {
    await rollOut({});
    await until('the soak', ({ stage }) => stage === 'soaking');
    await musterctl('updates undo');
    await expectRolledBack('has asked to roll it back');
  });

  test('[nightly] refuses that once a sticky unit has run its new program', async () => {
    const file = '[Service]\nExecStart=/usr/bin/app\n[X-Fleet]\nSticky=yes\n';
    await cluster.launch([{ name: 'db.service', file }]);
    await untilText(() => musterctl('updates -o json'), /db\.service/);
    await rollOut({ '/usr/bin/app': '#!/bin/sh\nsleep infinity' });
    await until('the soak', ({ stage }) => stage === 'soaking');
    await untilText(() => musterctl('updates'), /Rollback on \S+: not possible.*db\.service/);
    await expect(musterctl('updates undo')).rejects.toThrow('db.service');
  });
});

describe('[nightly] three servers', () => {
  const receiver = `http.createServer((request, response) => {
    request.on('data', (text) => console.log(String(text))).on('end', () => response.end());
  }).listen(8098, process.argv[1])`;

  beforeAll(async () => {
    await boot(3);
    await shortenGuards();
    webhook = outside.start([process.execPath, '-e', receiver, outsideAddress()]);
  });
  afterAll(shutDown);

  const outsideAddress = (): string => cluster.at(1).address.replace(/\d+$/, '1');

  test.each(Object.entries(defects))(
    'end %s with the old packages and one alert',
    async (_, { files, why }) => {
      const url = `http://${outsideAddress()}:8098/`;
      await lab.sh(1, `echo ${url} | musterctl notify set --webhook - --format text --after 20s`);
      const earlier = webhook.lines.length;
      const alerts = async (): Promise<string> => webhook.lines.slice(earlier).join('\n');
      await rollOut(files);
      const canary = await expectRolledBack(why);
      await untilText(alerts, RegExp(`# Packages: app ${version}, other ${version}`));
      // A leader that reboots before it has noted the delivery sends the same alert again.
      expect([...new Set((await alerts()).match(/^Began.*/gm))]).toEqual([
        `Began: The package update has stopped at ${cluster.at(canary).name}`,
      ]);
      await musterctl('notify off');
      await followRunbook(canary);
    },
  );
});
