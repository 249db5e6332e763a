// lab: 70 s
// suite: nightly
import { setTimeout as delay } from 'node:timers/promises';
import { randomFor, whole } from '@muster/chaos/draw';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, untilText } from '@muster/lab/lab';

const kills = Number(process.env['MUSTER_TEST_KILLS'] ?? 3);
const random = randomFor(Number(process.env['MUSTER_TEST_SEED'] ?? 1), 'kills');
jest.setTimeout(120_000 + kills * 60_000);

const lab = new Lab();
const all = [1, 2, 3];
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.up(all.length, {}, lab);
});
afterAll(() => lab.down());

/** The unit notes on its machine's disk what it has found at each start. */
const unit = `[Service]
Type=notify
NotifyAccess=all
ExecStart=/bin/sh -c 'cd /opt/app; sha256sum --quiet -c sums; \\
  case $$? in 0) cat version;; 143) exit;; *) echo incomplete;; esac >>/var/lib/seen; \\
  systemd-notify --ready; exec sleep infinity'
[Unit]
StartLimitIntervalSec=0
[X-Fleet]
Files=../dist:/opt/app
Global=yes
MaxUnavailable=3
MinReadySec=0
`;
const apply = 'musterctl apply --yes /srv/shop/units';

/** Gives each of 60 files other bytes, so that all have to travel. */
function build(version: number): Promise<string> {
  return lab.sh(
    1,
    `set -e; mkdir -p /srv/shop/dist/lib; cd /srv/shop/dist; echo version ${version} >version
     head -c 6000000 /dev/urandom | split -b 100000 - lib/; sha256sum version lib/* >sums`,
  );
}

async function kill(victim: string, machine: number): Promise<void> {
  if (victim === 'musterctl') await lab.try(1, 'kill -9 "$(cat /run/apply.pid)"');
  else if (victim === 'musterd') {
    await lab.sh(machine, 'systemctl kill -s KILL musterd; systemctl reset-failed musterd');
  } else await lab.kill(machine);
}

async function expectEverywhere(version: number): Promise<void> {
  for (const machine of all) {
    await untilText(() => lab.sh(machine, 'tail -n 1 /var/lib/seen'), `version ${version}`);
    expect(await lab.sh(machine, 'cat /var/lib/seen')).not.toContain('incomplete');
  }
}

test(`after ${kills} kills during an apply, no unit has seen a part of a tree, and the same command succeeds`, async () => {
  await putFiles(lab, 1, {
    '/srv/shop/units/muster.yaml': 'project: shop\n',
    '/srv/shop/units/app.service': unit,
  });
  await build(0);
  const began = performance.now();
  await lab.sh(1, apply);
  const applyMs = performance.now() - began;
  const victims = ['musterctl', 'musterd', 'machine'];
  for (let version = 1; version <= kills; version += 1) {
    const victim = victims[version % victims.length] ?? '';
    const [machine, afterMs] = [whole(random, 1, all.length), whole(random, 0, applyMs)];
    await build(version);
    await Promise.all([
      lab.try(1, `echo $$ >/run/apply.pid; exec ${apply}`),
      // The delay is the random moment, and no wait for anything.
      delay(afterMs).then(async () => {
        await kill(victim, machine);
        if (victim === 'machine') await lab.boot(machine);
      }),
    ]);
    await cluster.settled();
    const again = await lab.try(1, apply);
    const failure = again.status === 0 ? null : { version, victim, machine, afterMs, ...again };
    expect(failure).toBeNull();
    await expectEverywhere(version);
  }
});
