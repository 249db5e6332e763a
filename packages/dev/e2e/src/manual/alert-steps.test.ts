import { statSync } from 'node:fs';
import { Command } from 'commander';
import { clusterProblemsOf } from '@muster/control/problems/problems';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { clusterProblemCodes } from '@muster/core/status/problem-codes';
import { emptyAlertState, queueDueAlerts } from '../../../../alerts/src/plan-changes.ts';
import { formatAlertBody } from '../../../../alerts/src/sender.ts';
import { groupProblemsBySubject } from '../../../../alerts/src/subjects.ts';
import { idOf, MadeUpCluster } from '../../../../api/src/testing/made-up-cluster.ts';
import { normalizeArguments } from '../../../../musterctl/cli-base/src/args/normalize-arguments.ts';
import { createCommandContext } from '../../../../musterctl/cli-base/src/connection/create-context.ts';
import { openTerminal } from '../../../../musterctl/cli-base/src/output/terminal.ts';
import { defineProgram } from '../../../../musterctl/cli/src/program.ts';

/*
 * Each case changes the evidence of a healthy cluster so that one finder reports its problem. Its
 * records have only the fields that the finder reads.
 */

type Evidence = Parameters<typeof clusterProblemsOf>[0];
type Change = (evidence: Evidence) => Evidence;

const [db, web, job, timer] = ['db.service', 'web.service', 'job.service', 'job.timer'];
const proxy = 'proxy.service';
const [m, other, gone] = [idOf(0), idOf(1), idOf(7)];
const host = 'shop.example';
const now = Date.now() + 100 * 86_400_000;

const all =
  (...changes: Change[]): Change =>
  (evidence) =>
    changes.reduce((last, change) => change(last), evidence);
const known =
  (fields: object): Change =>
  (evidence) => ({ ...evidence, ...fields });
const stored =
  (fields: object): Change =>
  (evidence) => ({ ...evidence, snapshot: { ...evidence.snapshot, ...fields } });

type Table = {
  [K in keyof ClusterSnapshot]-?: ClusterSnapshot[K] extends ReadonlyMap<string, object>
    ? K
    : never;
}[keyof ClusterSnapshot];
const record =
  (table: Table, key: string, fields: object): Change =>
  (evidence) => {
    const records = new Map<string, object>(evidence.snapshot[table]);
    return stored({ [table]: records.set(key, { ...records.get(key), ...fields }) })(evidence);
  };
const copy =
  (table: 'states' | 'assignments' | 'addresses', unit: string, fields: object): Change =>
  (evidence) => {
    const copies = new Map<string, object>(evidence.snapshot[table].get(unit));
    copies.set(m, { ...copies.get(m), ...fields });
    return stored({ [table]: new Map<string, object>(evidence.snapshot[table]).set(unit, copies) })(
      evidence,
    );
  };

const file =
  (hash: string, text: string): Change =>
  (evidence) =>
    stored({ files: new Map(evidence.snapshot.files).set(hash, text) })(evidence);
const machine = (fields: object): Change => record('machines', m, fields);
const inCondition = (condition: string, fields: object = {}): Change =>
  known({
    copies: [
      {
        unit: web,
        machine: m,
        condition,
        since: 0,
        problem: null,
        failure: null,
        result: 'exit-code',
        ...fields,
      },
    ],
  });
const server = (health: object, answers = true): Change => {
  const member = { answers, hasLeader: true, isLearner: false };
  const report = {
    machine: m,
    hostname: m,
    address: '192.0.2.1',
    member: null,
    freeBytes: null,
    ...health,
  };
  return known({
    survey: { servers: [{ machine: m, name: m, address: '192.0.2.1', member, health: report }] },
  });
};
const restored = (hold: string): Change =>
  stored({ restore: { hold, machines: [], at: 0, firstRevision: 1e9 } });
const updates = (fields: object, report: object = {}): Change =>
  all(
    record('packageUpdates', 'default', {
      group: 'default',
      install: 'all',
      soakMs: 0,
      frozenAt: 1,
      begun: [],
      ...fields,
    }),
    machine({ system: { packages: { frozenAt: 1, plan: [], keptBack: [], ...report } } }),
  );
const route = (report: object, order?: object): Change =>
  all(
    record('routes', host, { host, project: 'shop', paths: [{ path: '/' }], order }),
    copy('addresses', web, {
      unit: web,
      machine: m,
      ip: '192.0.2.1',
      isUp: true,
      routes: [{ host, path: '/', port: 80 }],
    }),
    record('proxies', m, { hash: 'h', ...report }),
  );
const failedOrder = { problem: 'refused', source: 'new', attempts: 1, nextAt: 0 };
const certificate = (notAfter: number): Change =>
  all(
    route({}, failedOrder),
    record('credentials', `route-acme.${host}`, {
      name: `route-acme.${host}`,
      origin: {},
      certificate: { source: 'old', hosts: [host], notBefore: 0, notAfter },
    }),
  );
const follows = (fields: object): Change =>
  known({
    followed: [
      { project: 'shop', ref: 'main', commit: 'a'.repeat(40), unit: web, timers: [], ...fields },
    ],
  });
const backupFault = (code: string): Change =>
  all(
    machine({ backupFaults: [{ unit: db, code }] }),
    copy('assignments', 'db-backup.service', { machine: m }),
  );
const operation = (kind: string, fields: object = {}): Change =>
  record('dataOperations', db, {
    kind,
    unit: db,
    units: [db],
    launched: [db],
    phase: 'stopping',
    machine: m,
    from: m,
    to: m,
    ...fields,
  });
const container = (unit: string, imageId: string, unkeptVolumes: string[] = []): Change =>
  all(
    record('units', unit, { project: { name: 'shop' } }),
    copy('states', unit, { container: { image: 'app:1', imageId, unkeptVolumes } }),
  );
const bundle = (copies: [string, Set<string>][]): Change =>
  stored({
    bundles: new Map([[digest, { bytes: 1 }]]),
    bundleCopies: new Map(copies),
    bundleReplicas: { machines: [m, other] },
  });
const digest = 'b'.repeat(64);

const problemCases: Readonly<Record<string, Change>> = {
  'etcd-silent': known({ silentSince: 0 }),
  'two-clusters': server({ strays: [{ reason: 'two-clusters', address: '192.0.2.9' }] }),
  'server-down': server({}, false),
  'server-address': server({ lacksAddress: true }),
  'no-leader': stored({ leader: null }),
  'leader-unstable': stored({ lostTerms: new Map([1, 2, 3].map((n) => [n, { machine: m }])) }),
  'machine-too-old': machine({ recordVersion: 23 }),
  'restore-held': restored('held'),
  'brake-on': stored({ brake: { isOn: true, reason: 'many are lost', at: 0 } }),
  'records-corrupt': stored({ corrupt: [{ key: '/muster/x', problem: 'no JSON' }] }),
  'compaction-refused': stored({ leader: { machine: m, isCompactionRefused: true } }),
  'database-full': server({ member: { databaseBytes: 9, usedBytes: 9, quotaBytes: 9 } }),
  'disk-low': machine({ isBelowDiskReserve: true }),
  'update-stopped': record('maintenance', m, {
    machine: m,
    task: { type: 'reboot', state: 'checking', problem: 'failed' },
  }),
  'packages-stopped': updates({
    canary: { machine: m, packages: [], failure: { why: 'failed', at: 0 } },
  }),
  'machine-stray': server({
    strays: ['ahead', 'older', 'unknown'].map((reason) => ({ reason, address: '192.0.2.9' })),
  }),
  'machine-absent': all(
    known({ absent: [{ id: gone }] }),
    record('pins', db, { unit: db, machine: gone }),
  ),
  'disk-unwritable': machine({ diskProblem: 'read-only' }),
  'firewall-failing': all(
    stored({ firewall: { isOn: false } }),
    machine({ firewallProblem: 'no nft' }),
  ),
  'encryption-failing': machine({ tunnel: { problem: 'no module' } }),
  'firewall-undecided': machine({ addresses: ['192.0.2.1'] }),
  'encryption-undecided': all(
    machine({ addresses: [] }),
    record('machines', other, { addresses: [] }),
  ),
  'ufw-drops-proxy': machine({ ufwClosedPorts: [{ port: 80, exceptFrom: [] }] }),
  'ufw-drops-containers': machine({ ufwDropsContainers: true }),
  'api-unreachable': all(
    machine({ apiUrl: 'https://192.0.2.1:7450' }),
    stored({ leader: null, reachability: { machines: [{ machine: m, silentSince: 0 }] } }),
  ),
  'clock-skew': all(
    stored({ leader: { machine: other } }),
    machine({ clockSkew: { leader: other, ms: 1e6 } }),
  ),
  'files-lost': bundle([]),
  'proxy-down': route({ hash: null }),
  'proxy-unattended': all(route({}), machine({ awaySince: 1 })),
  'proxy-problem': route({ problem: 'no reload' }),
  'proxy-cannot-connect': route({ unreachable: [{ unit: web, machine: m, port: 80 }] }),
  'proxy-refuses': route({ refused: [{ credential: 'route-tls.shop', message: 'no key' }] }),
  'route-failing': route({ failingRoutes: [`${host}/`] }),
  'route-certificate-missing': route({}, failedOrder),
  'route-certificate-wrong-ca': certificate(2 * now),
  'route-certificate-expired': certificate(now - 1),
  'route-certificate-expiring': certificate(now + 1),
  'sticky-data-old': all(
    restored('over'),
    record('pins', db, { unit: db, machine: other, modRevision: 1 }),
    machine({ notes: { homes: [{ unit: db, machine: m, revision: 2 }], credentials: [] } }),
  ),
  'units-kept': copy('states', web, { kept: { acceptedAt: 1 } }),
  'credential-kept': machine({ notes: { homes: [], credentials: [{ name: 'key', revision: 1 }] } }),
  'data-missing': copy('states', db, { awaitsData: { unit: db, needsRestore: true } }),
  'data-backup-downtime': all(
    copy('states', 'db-backup.service', { machine: m, activeState: 'activating' }),
    copy('states', db, { activeState: 'inactive', result: null }),
  ),
  'unit-failed': inCondition('failed'),
  'unit-refused': inCondition('failed', { problem: 'no user' }),
  'unit-flapping': inCondition('flapping'),
  'unit-unhealthy': inCondition('unhealthy'),
  'unit-stalled': all(inCondition('starting'), copy('states', web, { wasUp: true })),
  'unit-restarting': inCondition('restarting'),
  'unit-fenced': inCondition('restarting', { isFenced: true }),
  'unit-ended': inCondition('ended'),
  'unit-unknown': inCondition('unknown'),
  'unit-skipped': all(inCondition('skipped'), copy('assignments', web, { wasUp: true })),
  'job-hanging': all(
    copy('states', timer, { timer: { run: { result: 'running', at: 0 } } }),
    copy('states', job, { activeState: 'activating' }),
  ),
  'job-failed': copy('states', timer, { timer: { previous: { result: 'exit-code', at: now } } }),
  'job-missed': all(
    record('units', timer, { createRevision: 1 }),
    copy('assignments', timer, { incarnation: 1 }),
    copy('states', timer, {
      timer: { stamp: now, missed: { from: 1, until: now, isMadeUp: false } },
    }),
  ),
  'unit-pending': known({
    pending: [{ unit: web, code: 'refused', reason: 'no room', machine: null }],
  }),
  'instances-missing': all(
    file('plain', '[Service]\nExecStart=/bin/app\n'),
    record('projects', 'shop', { name: 'shop', revision: 1, written: 1, done: [1] }),
    stored({
      projectRevisions: new Map([
        [
          'shop',
          new Map([
            [
              1,
              {
                units: new Map([
                  ['lost.service', { desiredState: 'launched', since: 1, hash: 'plain' }],
                ]),
              },
            ],
          ]),
        ],
      ]),
    }),
  ),
  'move-unfinished': operation('move'),
  'data-restore-unfinished': operation('restore'),
  'credential-rolled-back': record('credentials', 'key', {
    name: 'key',
    rollback: 'It failed',
    origin: {},
  }),
  'rebalance-failed': stored({
    rebalance: { moves: [], end: { type: 'failed', reason: 'no room' } },
  }),
  'rollout-stuck': known({ stuckRollouts: [{ project: 'shop', number: 2 }] }),
  'rollout-stalled': known({ runningRollouts: [{ project: 'shop', since: 0, units: [] }] }),
  'change-failed': record('changes', web, {
    name: web,
    failures: [{ id: 1, unit: web, machine: m, rolledBack: [] }],
  }),
  'rolling-change-stuck': known({ stuckRollingUpdates: [{ group: 'web@.service' }] }),
  'sync-stopped': follows({ stopped: { code: 'stopped', unit: timer } }),
  'sync-failing': all(follows({}), inCondition('failed')),
  'commit-undone': follows({ failure: { why: 'failed' } }),
  'changed-by-hand': follows({ byHand: { why: 'stopped' } }),
  'data-backup-damaged': backupFault('damaged'),
  'data-backup-failed': backupFault('failed'),
  'data-backup-inconsistent': backupFault('inconsistent'),
  'data-backup-overdue': all(),
  'data-start-unchecked': all(
    machine({ uncheckedStarts: [{ unit: db, hasSnapshots: true }] }),
    copy('assignments', db, { backup: { unit: db } }),
  ),
  'data-copy-newer': all(
    operation('restore', { phase: 'over', result: 'done' }),
    record('pins', db, { unit: db, machine: m }),
    ...[m, other].map((id) =>
      record('machineData', id, {
        machine: id,
        at: now,
        directories: [
          {
            unit: db,
            path: '/var/lib/db',
            directory: '/var/lib/db',
            measured: { bytes: 1, writtenAt: now, at: now },
          },
        ],
      }),
    ),
  ),
  'files-few-copies': bundle([[m, new Set([digest])]]),
  'certificate-expiring': known({
    identities: [{ name: gone, role: 'worker', token: null, expiresAt: 0 }],
  }),
  'token-expiring': known({
    identities: [
      { name: 'ci', role: 'admin', token: 'abc123', tokenExpiresAt: now, origin: { at: now } },
    ],
  }),
  'backup-failing': server({ backup: { problem: 'no room' } }),
  'backup-storage-failing': stored({ backupStorage: { location: 's3', origin: {} } }),
  'maintenance-waits': server({ due: { work: 'restart', problem: 'no room' } }),
  'disk-image-mismatch': machine({ diskImages: [{ path: '/var/lib/db', bytes: 2 ** 30 }] }),
  'database-exposed': all(
    file('redis', '[Container]\nImage=app:1\nPublishPort=6379:6379\n[X-Compose]\nService=db\n'),
    record('units', web, { name: web, hash: 'redis', desiredState: 'launched' }),
  ),
  'volume-not-kept': container(web, 'a', ['/data']),
  'images-differ': all(container(web, 'a'), container(db, 'b')),
  'podman-too-old': all(
    machine({ podman: '4.0.0' }),
    file('box', '[Container]\nImage=app:1\nHealthCmd=true\n'),
    copy('assignments', web, { hash: 'box' }),
  ),
  'release-upgrade-failed': updates({
    failedUpgrade: { release: 'trixie', machines: [m], reasons: [] },
  }),
  'rollback-lost': updates(
    { canary: { machine: m, soak: {} } },
    { undo: { state: 'kept', refusal: 'dpkg has run' } },
  ),
  'updates-overdue': updates({}, { securitySince: 0 }),
  'updates-no-room': updates({}, { isDiskFull: true }),
  'apt-failing': updates({}, { failingSince: 0 }),
  'unattended-upgrades': updates({}, { isUnattended: true }),
  'unit-overridden': machine({
    overridingDropIns: [{ unit: db, path: '/etc/systemd/system/a.conf', settings: ['Nice='] }],
  }),
  'other-rebooter': machine({ system: { otherRebooters: ['zincati.service'] } }),
  'database-unsupported': machine({
    system: { oldDatabases: [{ unit: db, version: 15, current: 17 }] },
  }),
};

let made: MadeUpCluster;
let healthy: Evidence;

beforeAll(async () => {
  made = await MadeUpCluster.open(2, 0);
  const units = {
    [db]: 'Sticky=yes\nBackup=daily\nBackupStop=yes\n[Service]\nStateDirectory=db',
    [web]: `Files=dist:/srv/web\n[X-Files]\nTree=sha256:${digest}:/srv/web`,
    [job]: '[Service]\nType=oneshot',
    [timer]: '[Timer]\nOnCalendar=minutely',
    [proxy]: 'Proxy=haproxy\nGlobal=yes',
  };
  for (const [name, fleet] of Object.entries(units)) made.addUnit(name, 0, { fleet });
  const view = await made.api.cluster.units.cluster();
  await view.atLeast(made.api.cluster.store.revision, 30_000);
  const nothing = {
    copies: [],
    pending: [],
    absent: [],
    stuckRollouts: [],
    stuckRollingUpdates: [],
  };
  healthy = { ...nothing, snapshot: view.snapshot(), now, silentSince: null };
});
afterAll(() => made.api.close());

/** Parses a command as musterctl does, with the actions of the verbs replaced. */
async function parse(line: string): Promise<void> {
  // A pointer to the manual stands in quotes, and names a page instead of a verb.
  const [, topic] = /^help (\S+)"/.exec(line) ?? [];
  if (topic !== undefined)
    return void statSync(`${import.meta.dirname}/../../../../../docs/${topic}.md`);
  const program = new Command().configureOutput({ writeErr: () => undefined });
  const terminal = openTerminal(process.stdout, process.stderr, {});
  const given = { terminal, environment: {}, programName: 'musterctl' } as const;
  const words = line.trim().split(' ');
  await defineProgram(program, createCommandContext(program, given), words);
  const disarm = (verb: Command): void => {
    if (verb.commands.length === 0) verb.action(() => undefined);
    verb.commands.forEach(disarm);
  };
  disarm(program);
  await program.parseAsync(normalizeArguments(program, words, 'musterctl'), { from: 'user' });
}

test.each(['statos', 'status --nothing', 'data restore', 'servers maintain now'])(
  'the parser refuses musterctl %s',
  (line) => expect(parse(line)).rejects.toThrow(/unknown|missing|too many/i),
);

test.each(clusterProblemCodes.filter((code) => code !== 'notify-failing'))(
  'the alert about %s has the steps of status, and their commands parse',
  async (code) => {
    expect(Object.keys(problemCases)).toContain(code);
    // A failing sync is sent as a part of the problem of its job.
    const sent = code === 'sync-failing' ? 'unit-failed' : code;
    const evidence = problemCases[code]?.(healthy) ?? healthy;
    const problems = clusterProblemsOf(evidence).filter((problem) => problem.code === sent);
    expect(problems).not.toEqual([]);
    for (const { partOf: _cause, ...problem } of problems) {
      const subjects = groupProblemsBySubject([problem], new Map(), () => false);
      const moment = { times: new Map(), afterMs: 0, revision: 1, now };
      const record = queueDueAlerts(emptyAlertState, {
        ...moment,
        observation: { subjects, isPartial: false },
      });
      expect(problem.remedy).toMatch(/^[A-Za-z]/);
      expect(problem.remedy).not.toContain('undefined');
      expect(record.unsent[0]?.remedy).toContain(problem.remedy);
      const text = formatAlertBody('c', record, 'text');
      expect(text.split('\n  ').length).toBeGreaterThan(problem.remedy.split('\n').length);
      for (const [, line = ''] of text.matchAll(/musterctl ((?:(?!, | \| | && )[^\n`])+)/g))
        await parse(line);
    }
  },
);
