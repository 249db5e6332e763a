import { createExplainer } from './explain/explainer.ts';
import { writeMoves } from './testing/moving-cluster.ts';
import { PlannedCluster, textOf } from './testing/planned-cluster.ts';

const [subject, peer] = ['web@1.service', 'web@2.service'];
const passing = { check: { status: 'passing', hasPassed: true }, invocationId: 'a' } as const;
const failing = { check: { status: 'failing', hasPassed: true }, invocationId: 'a' } as const;

/** Two instances with `MaxUnavailable=1` are up: the subject on m1, and its peer on m2. */
function start(fleet: string, service = ''): PlannedCluster {
  const cluster = new PlannedCluster().machine('m1');
  cluster.file(subject, `${textOf(`MaxUnavailable=1\n${fleet}`)}[Service]\n${service}\n`).settle();
  cluster.machine('m2').machine('m3');
  cluster.unit(peer, 'MaxUnavailable=1\nMachineID=m2\nCheck=tcp:80').settle();
  return cluster.state(peer, 'm2', 'active', passing);
}

type Disturb = (cluster: PlannedCluster) => unknown;

function isSubjectChanged(cluster: PlannedCluster): boolean {
  return cluster.applyPlan().changes.some(({ unit }) => unit === subject);
}

/** Each function disturbs the peer, and returns whether the subject may then be stopped. */
const kinds: Record<string, (disturb: Disturb) => boolean> = {
  change(disturb) {
    const cluster = start('');
    disturb(cluster);
    return isSubjectChanged(cluster.roll(subject));
  },
  credential(disturb) {
    const cluster = start('', 'LoadCredential=key');
    disturb(cluster);
    const modRevision = cluster.revision++;
    const key = { name: 'key', size: 1, origin: { by: 'kim' }, restartRevision: modRevision };
    cluster.credentials.set('key', { ...key, modRevision });
    return isSubjectChanged(cluster);
  },
  drain(disturb) {
    const cluster = start('OnPartition=stop');
    disturb(cluster);
    writeMoves(cluster, cluster.drain('m1').plan());
    return cluster.moves !== null;
  },
  rebalance(disturb) {
    const cluster = start('OnPartition=stop\nPreferMetadata=disk=ssd');
    disturb(cluster.machine('m3', { disk: 'ssd' }));
    return createExplainer().rebalance(cluster.snapshot()).moves.length > 0;
  },
  reboot(disturb) {
    const cluster = start('MachineID=m1');
    disturb(cluster);
    const [departure] = createExplainer().drain(cluster.snapshot(), 'm1', false);
    return departure?.type === 'stays' && departure.rebootRefusal === undefined;
  },
  checkRestart(disturb) {
    const cluster = start('Check=tcp:80\nCheckRestartSec=1min');
    disturb(cluster);
    cluster.state(subject, 'm1', 'active', failing).applyPlan();
    cluster.now += 60_000;
    return isSubjectChanged(cluster);
  },
};

function permitReboot(cluster: PlannedCluster): void {
  const bootId = cluster.machines.get('m2')?.bootId ?? '';
  const common = { origin: { by: 'kim' }, since: 0, units: 1, group: 'default', bootId };
  const task = { type: 'reboot', state: 'rebooting', ...common } as const;
  cluster.maintenance.set('m2', { machine: 'm2', task, modRevision: cluster.revision++ });
}

function stopPeer(cluster: PlannedCluster): void {
  cluster.unit(peer, 'MaxUnavailable=1\nMachineID=m2\nCheck=tcp:80', 'loaded').applyPlan();
  cluster.state(peer, 'm2', 'inactive');
}

const all = Object.keys(kinds);

// A check restart concerns a copy that is down already, so it yields only to copies that start.
test.each<[string, Disturb, string[]]>([
  ['is up', () => undefined, all],
  ['was stopped by a user', stopPeer, all],
  ['is starting', (c) => c.state(peer, 'm2', 'activating', { subState: 'start' }), []],
  ['has not carried out a restart', (c) => c.request(peer, { restarts: 1 }).applyPlan(), []],
  ['has failed', (c) => c.state(peer, 'm2', 'failed'), ['checkRestart']],
  ['is unhealthy', (c) => c.state(peer, 'm2', 'active', failing), ['checkRestart']],
  ['is on an absent machine', (c) => c.lose('m2'), ['checkRestart']],
  ['is on a machine that may reboot', permitReboot, ['checkRestart']],
])('what may stop an instance while the other one %s', (_, disturb, expected) => {
  expect(all.filter((kind) => kinds[kind]?.(disturb))).toEqual(expected);
});
