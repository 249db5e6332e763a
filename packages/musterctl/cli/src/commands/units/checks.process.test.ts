import { createApiClient } from '@muster/client/client';
import type { HealthCheckState } from '@muster/core/model/check-state';
import type { ChangeFailure } from '@muster/core/model/rolling-update';
import { encodeRollingUpdate } from '../../../../../registry/src/records/rolling-update-codec.ts';
import { idOf, MadeUpCluster } from '../../../../../api/src/testing/made-up-cluster.ts';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const webs = ['web@1.service', 'web@2.service', 'web@3.service'] as const;
const question = 'GET http://192.0.2.1:8080/up';
const unhealthy = `unhealthy: ${question}: no answer in 2s`;
const waits = `waits for its check: ${question}: no answer in 2s`;
let made: MadeUpCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
  for (const name of ['web@.service', ...webs]) made.addUnit(name, 0, { fleet: 'Check=tcp:8080' });
});
afterEach(() => made.api.close());

const run = (line: string): Promise<Ended> =>
  cli().run('musterctl', line.split(' '), { MUSTER_ENDPOINT: made.endpoint });
const shown = (status: number, text: string) => ({ status, out: expect.stringContaining(text) });

function check(
  status: HealthCheckState['status'],
  answer = 'no answer in 2s',
): { check: HealthCheckState } {
  return { check: { status, hasPassed: false, fault: { code: 'timeout', question, answer } } };
}

test('an unhealthy copy, and one that waits for its check, show the question and the answer', async () => {
  made.report(webs[0], check('failing'));
  made.report(webs[1], check('pending'));
  const address = {
    ip: '192.0.2.1',
    hostname: 'a',
    ports: [{ port: 8080, protocol: 'tcp' }],
    isUp: false,
  };
  made.api.cluster.store.put(`/muster/address/${webs[0]}/${idOf(0)}`, JSON.stringify(address));
  const { out } = await run('status');
  expect(out).toContain('  Failing: 1 unhealthy\n');
  expect(out).toContain(
    `    web@1.service is unhealthy on ams-01, but 2 other instances are up\n      ${unhealthy}\n`,
  );
  expect(out).not.toContain('web@2');
  expect(await run('status web@1')).toMatchObject(shown(3, `Muster: ${unhealthy}\n`));
  expect(await run('status web@2')).toMatchObject(shown(3, `Muster: ${waits}\n`));
  expect(await run('status web@')).toMatchObject(
    shown(3, '1 of 3 instances are active, on 1 machine; 1 unhealthy; 1 not active\n'),
  );
  expect((await run('list-units --no-legend --fields unit,failure web@1 web@2')).out).toBe(
    `web@1.service  ${unhealthy}\nweb@2.service  ${waits}\n`,
  );
  expect((await run('list-units --state unhealthy -o name')).out).toBe('web@1.service\n');
  expect(await run('explain web@1')).toMatchObject(shown(0, unhealthy));
  expect(await run('names -o wide')).toMatchObject(shown(0, `no  ${unhealthy}\n`));
});

test('an advisory check fails `status` only when podman calls the container unhealthy', async () => {
  made.report(webs[0], { check: { ...check('failing').check, isAdvisory: true } });
  made.report(webs[1], { check: { ...check('pending').check, isAdvisory: true } });
  expect(await run('status web@1')).toMatchObject(shown(3, unhealthy));
  expect(await run('status web@2')).toMatchObject(shown(0, waits));
});

test('an answer cannot control the terminal', async () => {
  made.report(webs[0], check('failing', '301 to \x1b[2J\n\u202e'));
  for (const line of ['status', 'status web@1', 'list-units', 'explain web@1'])
    expect((await run(line)).out).toContain('301 to \\x1b[2J\\n\\u{202e}');
});

test('the status of a unit that is up again names its last crash', async () => {
  const exit = { code: 'exited', status: 1 } as const;
  const crash = { invocationId: 'a', result: 'exit-code', exit, ranMs: 10_200, upMs: 10_000 };
  made.report(webs[0], { crash });
  expect(await run('status web@1')).toMatchObject(
    shown(0, 'Muster: an earlier run has crashed after 10s (1/FAILURE)\n'),
  );
});

test('a stored failure is a problem while all copies are up, and has events until its end', async () => {
  const { store, units } = made.api.cluster;
  const good = (await units.detail(webs[0]))?.unit.hash ?? '';
  const file = '[Service]\nExecStart=/bin/bad\n';
  const body = { units: webs.map((name) => ({ name, file, replace: true, rolling: true })) };
  await made.api.request('POST', '/v1/units', { body });
  const bad = (await units.detail(webs[0]))?.unit;
  const copy = { unit: webs[0], machine: idOf(0) };
  const failure: ChangeFailure = {
    ...copy,
    id: bad?.rolling?.id ?? '',
    hash: bad?.hash ?? '',
    invocationId: null,
    code: 'unhealthy',
    reason: `${question}: 500`,
    rolledBack: [],
  };
  const write = (...failures: ChangeFailure[]): void => {
    const record = { lastHealthy: new Map(webs.map((name) => [name, good])), failures };
    const text = encodeRollingUpdate(
      { ...record, requests: [], trials: [], forgiven: [] },
      'nonce',
    );
    store.put('/muster/change/web@.service', text);
  };
  write();
  write(failure);
  write({ ...failure, rolledBack: [copy] });
  const why = `web@1.service failed on ams-01: ${question}: 500`;
  expect((await run('status')).out.split('  What is wrong:\n')[1]?.split('\n')).toEqual([
    '    The rolling change of web@.service has failed',
    `      ${why}`,
    '      rolled back to the last working version: web@1.service',
    '      Correct it, or try it again: musterctl rollout retry web@.service',
    '',
  ]);
  const note = `it runs its last working version, ${good.slice(0, 7)}, because the new one has failed: `;
  expect(await run('status web@2')).toMatchObject(shown(0, `Muster: ${note}${why}\n`));
  expect(await run('explain web@2')).toMatchObject(shown(0, note));
  write();
  expect((await run('status')).out).not.toContain('has failed');
  const { text } = await made.api.request('GET', '/v1/events?follow=false&unit=web@1.service');
  expect(text.match(/(?<=^event: )change-.*/gm)).toEqual([
    'change-failed',
    'change-rolled-back',
    'change-cleared',
  ]);
});

test('a copy counts as restarted for a credential only when it passes its check', async () => {
  const unit = 'shop.service';
  const file = '[Service]\nExecStart=/bin/shop\nLoadCredential=key\n[X-Fleet]\nCheck=tcp:80\n';
  const client = createApiClient({ endpoint: made.endpoint });
  await run(`credential set --no-restart key ${cli().unitFile('key', 'secret')}`);
  await client.writeUnits([{ name: unit, file, desiredState: 'launched' }]);
  const assignment = await made.api.cluster.assign(unit, idOf(0));
  const progress: unknown[] = [];
  for (const status of ['pending', 'failing', 'passing'] as const) {
    made.api.cluster.report(assignment, { bootId: 'boot-aaaa', ...check(status) });
    const { copies } = await client.credentialRestarts('key', made.api.cluster.store.revision);
    progress.push(...copies.map(({ state, reason }) => [state, reason]));
  }
  expect(progress).toEqual([
    ['restarting', null],
    ['failed', unhealthy],
    ['up', null],
  ]);
});
