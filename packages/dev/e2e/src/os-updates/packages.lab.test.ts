// lab: 250 s
// needs: root:bare-trixie deb
import { Cluster } from '@muster/lab/cluster';
import { AptRepository } from '@muster/lab/fixtures/apt-repository';
import { Outside } from '@muster/lab/fixtures/outside';
import { Lab, untilText, waitFor } from '@muster/lab/lab';
import type { OsUpdatesBody } from '@muster/protocol/bodies';

jest.setTimeout(600_000);

const lab = new Lab();
const outside = new Outside(lab);
let cluster: Cluster;
let repository: AptRepository;
let all: number[];
/** musterctl and the test ask this machine first. */
let via = 1;

const working = { '/usr/bin/app': '#!/bin/sh\nexec sleep infinity' };
const publish = (version: string, files = {}): Promise<void> =>
  repository.publish('app', version, { files: { ...working, ...files } });
const postinst = (script: string) => ({ '/DEBIAN/postinst': `#!/bin/sh\n${script}` });

async function musterctl(...args: string[]): Promise<string> {
  return lab.sh(via, `musterctl ${args.join(' ')} 2>&1`);
}

async function versions(): Promise<string[]> {
  return Promise.all(all.map((machine) => lab.sh(machine, 'cat /usr/share/app/version')));
}

/** Waits until the rollout satisfies `isDone`, and returns the number of its canary, or else 0. */
function until(
  what: string,
  isDone: (
    rollout: NonNullable<OsUpdatesBody['packageRollouts']>[number],
    body: OsUpdatesBody,
  ) => boolean,
): Promise<number> {
  const ask = async (machine: number) => (await cluster.api(machine)).updates();
  const probe = async () => {
    const body = await ask(via).catch(() => ask((via % all.length) + 1));
    const [rollout] = body.packageRollouts ?? [];
    if (rollout === undefined || !isDone(rollout, body))
      return { done: false as const, saw: JSON.stringify(body) };
    return { done: true as const, value: cluster.numbers.get(rollout.canary?.machine ?? '') ?? 0 };
  };
  return waitFor(what, probe, 400_000);
}

const untilStage = (stage: string): Promise<number> =>
  until(stage, (rollout) => rollout.stage === stage);

/** Starts a rollout, and waits until the postinst runs on the canary. Returns that machine. */
async function startUntilPostinst(): Promise<number> {
  await musterctl('updates start');
  const canary = await until('an installation', (_, { machines }) =>
    machines.some(({ packages }) => packages?.state === 'installing'),
  );
  via = (canary % all.length) + 1;
  await untilText(() => lab.sh(canary, 'ls /run/in-postinst'), /in-postinst/);
  return canary;
}

const waits =
  'touch /run/in-postinst; until [ -e /run/go-on ]; do sleep 0.2; done; rm /run/in-postinst /run/go-on';

async function pauseAndChangeLeader(): Promise<void> {
  await musterctl('updates pause');
  await lab.sh(await cluster.settled(), 'systemctl restart musterd');
  await cluster.settled();
  await musterctl('updates resume');
}

async function expectOnlyOn(canary: number, version: string, why: RegExp): Promise<void> {
  expect((await versions()).flatMap((each, i) => (each === version ? i + 1 : []))).toEqual([
    canary,
  ]);
  const { status, stdout } = await lab.try(via, 'musterctl status --exit-code');
  expect(stdout).toContain(`The package update has stopped at ${cluster.at(canary).name}`);
  expect(stdout).toContain(`app ${version}`);
  expect(stdout).toMatch(why);
  expect(status).not.toBe(0);
}

/** Publishes a working version, and lets the canary repair itself and pass. */
async function repair(version: string): Promise<void> {
  await publish(version);
  await musterctl('updates start');
  await untilStage('done');
  expect(await versions()).toEqual(all.map(() => version));
  for (const machine of all) expect(await lab.sh(machine, 'dpkg --audit')).toBe('');
}

async function boot(machines: number): Promise<void> {
  cluster = await Cluster.up(
    machines,
    { servers: machines, netAdmin: true, env: { MUSTER_MACHINE_TTL: '20s' } },
    lab,
  );
  all = [...cluster.numbers.values()];
  via = 1;
  repository = await AptRepository.serve(cluster, outside);
  await publish('1');
  await Promise.all(
    all.map((machine) => lab.sh(machine, 'apt-get update && apt-get install -y app')),
  );
  const file = '[Service]\nExecStart=/usr/bin/app\nRestart=always\n';
  await cluster.launch(all.slice(0, 2).map((i) => ({ name: `app@${i}.service`, file })));
}

afterAll(async () => {
  await outside.close();
  await lab.down();
}, 60_000);

test('a package that crashes the application stops at one machine, which loses its units', async () => {
  await boot(3);
  await publish('2', { '/usr/bin/app': '#!/bin/sh\nsleep 25; exit 1' });
  const window = `window=${(new Date().getUTCHours() + 12) % 24}:00/1h`;
  await musterctl('updates set install=all rollback=off soak=10min settle=1s', window);
  await untilStage('waiting');
  expect(await musterctl('updates')).toMatch(/^app +1 +2 +no +\S+, \S+, \S+$/m);
  await musterctl('updates start');
  await untilStage('soaking');
  const canary = await untilStage('stopped');
  await expectOnlyOn(canary, '2', /During the soak, app@/);
  const others = all.filter((machine) => machine !== canary);
  for (const unit of ['app@1.service', 'app@2.service'])
    await cluster.waitForActive(unit, others, 60_000, 1);
});

test('the fixed package reaches all machines, and a version that comes meanwhile none', async () => {
  await publish('3');
  await musterctl('updates set soak=2s');
  await musterctl('updates start');
  await untilStage('installing');
  await publish('4');
  await untilStage('done');
  await cluster.settled();
  expect(await versions()).toEqual(['3', '3', '3']);
  expect(await musterctl('updates')).toContain('3 of 3 current');
  expect(await musterctl('events --type packages-changed')).toContain(
    'app 3 may go to the other machines',
  );
});

test('a skipped version is left out on all machines', async () => {
  await repository.publish('app', '4', { files: working, control: 'Source: suite' });
  await musterctl('updates set install=off');
  expect(await musterctl('updates set install=all')).toContain('soak=2s');
  await untilStage('waiting');
  expect(await musterctl('updates skip app')).toContain('skips suite 4');
  await untilStage('done');
  expect(await musterctl('updates')).toMatch(/^Skipped: suite 4\nLeft out .*: app$/m);
  expect(await musterctl('updates unskip suite')).toContain('no longer skips suite 4');
  await untilStage('waiting');
});

describe('[nightly] failures during the installation', () => {
  test('a failing postinst reaches one machine, across a pause, a new leader and a reboot request', async () => {
    await publish(
      '5',
      postinst(`[ -e /var/tmp/failed ] || { touch /var/tmp/failed; ${waits}; }; exit 1`),
    );
    const canary = await startUntilPostinst();
    await expect(musterctl('uncordon', cluster.at(canary).name)).rejects.toThrow('installing');
    await musterctl('reboot --force --no-block', cluster.at(canary).name);
    await pauseAndChangeLeader();
    await lab.sh(canary, 'touch /run/go-on');
    await untilStage('stopped');
    await expectOnlyOn(canary, '5', /post-installation script/);
  });

  test('a power cut during the repair, and then a full disk, are repaired by `updates start`', async () => {
    await publish('6', postinst(`[ -e /var/tmp/cut ] || { touch /var/tmp/cut; ${waits}; }`));
    const canary = await startUntilPostinst();
    await lab.kill(canary);
    await lab.boot(canary);
    await cluster.settled();
    await untilStage('stopped');
    await expectOnlyOn(canary, '6', /a reboot has interrupted it/);

    await lab.sh(canary, 'mkdir /opt/large && mount -t tmpfs -o size=1M none /opt/large');
    await publish('7', { '/opt/large/data': 'x'.repeat(2 ** 21) });
    await musterctl('updates start');
    await untilStage('stopped');
    expect(await musterctl('updates')).toContain('No space left on device');
    await lab.sh(canary, 'umount /opt/large');
    await musterctl('updates start');
    await untilStage('done');
    expect(await versions()).toEqual(['7', '7', '7']);
    for (const machine of all) expect(await lab.sh(machine, 'dpkg --audit')).toBe('');
  });

  test('a package that cuts the network reaches one machine, across a pause and a new leader', async () => {
    // The machines have no `ip`, so perl takes the interface down with SIOCSIFFLAGS.
    const cut = `perl -e 'socket(S, 2, 2, 0); ioctl(S, 0x8914, $flags = pack("a16 x24", "eth0")) or die $!'`;
    await publish('8', postinst(`${waits}; ${cut}`));
    const canary = await startUntilPostinst();
    await pauseAndChangeLeader();
    await lab.sh(canary, 'touch /run/go-on');
    await untilStage('stopped');
    await expectOnlyOn(canary, '8', /unreachable/);
    await expect(musterctl('updates start')).rejects.toThrow('has to be repaired first');
  });
});

test('[nightly] a single machine says what will be down, and updates', async () => {
  await lab.down();
  await boot(1);
  const said = await musterctl('updates set install=all soak=2s settle=1s');
  expect(said).toContain(`Down while ${cluster.at(1).name} reboots: app@1.service`);
  await untilStage('done');
  await repair('2');
  await cluster.waitForActive('app@1.service', [1], 60_000, 1);
});
