import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createPeers } from '@muster/control/common/peers';
import { runUnitCommand } from '@muster/control/runs/run-own-command';
import { until } from '../../../../../api/src/testing/process-runner.ts';
import { m1, m2, simple, useCliCluster } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();

beforeEach(() => cli().loadForRuns('web@1.service'));

/** Resolves when musterctl has said that the run has begun. */
async function begin(...words: string[]) {
  const env = { MUSTER_ENDPOINT: cli().socket };
  const child = spawn(process.execPath, [cli().program('musterctl'), 'run', ...words], { env });
  let err = '';
  child.stderr.on('data', (piece) => (err += piece));
  const ended = once(child, 'close').then(([status]) => ({ status, err }));
  await once(child.stderr, 'data');
  return { child, ended };
}

test('words, streams and status are those of the command, and the event names only the program', async () => {
  const script = 'printf "%s|" "$@"; echo oh >&2; exit 7';
  expect(
    await cli().musterctl('run', 'web', 'sh', '-c', script, 'sh', '--debug', '', '--', '$X\n'),
  ).toEqual({
    status: 7,
    out: '--debug||--|$X\n|',
    err: expect.stringMatching(/^copy.service runs on \S+, as a copy of web@1.service\noh\n$/),
  });
  const { out } = await cli().musterctl('events', '-o', 'json');
  expect(out).toContain('runs sh in a copy of web@1.service');
  expect(out).not.toContain('printf');
});

test('--timeout goes to the machine, and options after -- go to the command', async () => {
  const words = ['true', '--timeout', '1', '--help', '-v', '--stop=false', '--f', '--', 'a.image'];
  await cli().musterctl('run', 'web', '--timeout', '600.5', '--', ...words);
  await cli().musterctl('run', '--no-tty', 'web', '--', ...words);
  expect(cli().runner.requests.map(({ work, timeoutMs }) => [work, timeoutMs])).toEqual([
    [{ type: 'command', words }, 600_500],
    [{ type: 'command', words }, undefined],
  ]);
});

test('an empty command does not start the job', async () => {
  expect(await cli().musterctl('run', 'web', '--')).toMatchObject({ status: 2 });
  expect(cli().runner.requests).toEqual([]);
});

test('the status is 125 if nothing was started', async () => {
  await cli().musterctl('submit', cli().unitFile('idle.service', simple));
  for (const [text, ...words] of [
    ['load it first', 'idle', 'true'],
    ['is not on machine', '--machine', m2, 'web', 'true'],
    ['this is no job', 'web'],
  ] as const) {
    expect(await cli().musterctl('run', ...words)).toMatchObject({
      status: 125,
      err: expect.stringContaining(text),
    });
  }
});

test('a job that fails without any output names its log', async () => {
  cli().runner.job = ['false'];
  expect(await cli().musterctl('run', 'web')).toMatchObject({
    status: 1,
    err: expect.stringContaining('has failed: see "musterctl logs web@1.service"'),
  });
  cli().runner.job = ['sh', '-c', 'echo oh; exit 1'];
  expect((await cli().musterctl('run', 'web')).err).not.toContain('has failed');
  expect((await cli().musterctl('run', 'web', 'false')).err).not.toContain('has failed');
});

test('the input arrives with its end', async () => {
  const { child, ended } = await begin('web', '--', 'sh', '-c', 'exit $(cat)');
  child.stdin.end('9');
  expect(await ended).toMatchObject({ status: 9 });
});

test('Ctrl-C stops a run whose output nobody reads, and a second one ends the waiting', async () => {
  const { child, ended } = await begin(
    'web',
    'sh',
    '-c',
    'dd if=/dev/zero bs=1M count=1; touch $0; exec yes',
    `${cli().dir}/full`,
  );
  await until(() => existsSync(`${cli().dir}/full`));
  child.kill('SIGINT');
  await until(() => cli().runner.calls.includes('stop'));
  child.kill('SIGINT');
  expect(await ended).toMatchObject({ status: 130 });
});

test('a reader that goes away is no success', async () => {
  const { child, ended } = await begin('web', 'yes');
  child.stdout.destroy();
  expect(await ended).toMatchObject({ status: 141 });
});

test('a restart of musterd ends a run, and one with --nohup is attached again', async () => {
  const plain = await begin('web', 'cat');
  const lasting = await begin('--nohup', 'web', 'cat');
  await cli().restartServer();
  expect(await plain.ended).toEqual({
    status: 255,
    err: expect.stringContaining('the result is unknown, and it is not repeated'),
  });
  const { requests } = cli().runner;
  await until(() => requests.length === 3);
  expect(requests[2]).toEqual({ ...requests[1], attachOnly: true });
  expect((await cli().musterctl('run', '--stop', 'web@1')).out).toContain('Stopped copy.service');
  expect(await lasting.ended).toMatchObject({ status: 143 });
});

test('a terminal is raw while the run lasts', async () => {
  const words = ['run', 'web', 'head', '-c', '2'];
  const shown = await cli().onTerminal('musterctl', words, { TERM: 'vt100' }, 'x\n');
  expect(shown).toMatch(/web@1.service\r\nx\n$/);
  expect(cli().runner.requests[0]?.terminal).toEqual({ rows: 24, columns: 80, term: 'vt100' });
  expect(cli().runner.calls).toContain('resize 24 80');
});

test("musterd runs a unit's own command with a text", async () => {
  const { signal } = new AbortController();
  const { cluster, runner } = cli();
  const context = {
    units: cluster.units,
    runner,
    peers: createPeers(null),
    self: { machineId: m1 },
  };
  const run = (unit: string, input: string) =>
    runUnitCommand(context, { unit, input, timeoutMs: 60_000, signal });
  expect(await run('web.service', 'alarm')).toMatchObject({ exit: { status: 0 } });
  expect(await run('web.service', 'calm')).toMatchObject({ exit: { status: 1 } });
  expect(await run('none.service', '')).toMatchObject({ type: 'not-started' });
});
