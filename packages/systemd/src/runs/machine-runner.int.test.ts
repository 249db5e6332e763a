import { hash, randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import type { ExecHandle, ExecRequest, ExecResult } from '@muster/core/interfaces/exec';
import { ManagedUnitFiles } from '../files/unit-files.ts';
import { Podman } from '../podman/podman.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';
import { eventually, memoryLog } from '../testing/fixture.ts';
import { uptimeClock } from '../testing/uptime-clock.ts';
import { noUserManagerReason, startUserManager } from '../testing/user-manager.ts';
import type { UserManager } from '../testing/user-manager.ts';
import { LocalExecRunner, removeAllExecs } from './machine-runner.ts';
import { saveExecState } from './run-notes.ts';
import { ExecStdioStreams } from './run-streams.ts';
import { ExecSystemdClient } from './run-units.ts';

jest.setTimeout(120_000);

let manager: UserManager;
let runner: LocalExecRunner;

/** The clock of the runner is this far ahead. */
let laterMs = 0;

function openRunner(): LocalExecRunner {
  const options = { manager: 'user', env: manager.env, directory: manager.scratch } as const;
  return new LocalExecRunner({
    ...options,
    bootId: 'boot',
    clock: { ...uptimeClock, monotonic: () => uptimeClock.monotonic() + laterMs },
    log: memoryLog(),
    containers: new Podman(options),
    checkConfinedUnit: async () => null,
    quadletText: () => Promise.reject(new Error('no unit is a container')),
    whileStopping: () => undefined,
  });
}

function load(unit: string, ...lines: string[]): void {
  const text = ['[Service]', `WorkingDirectory=${manager.scratch}`, ...lines, ''].join('\n');
  const files = new ManagedUnitFiles(manager.unitDirectory, manager.scratch);
  files.prepare();
  files.write(unit, { hash: hash('sha1', text), text }, []);
}

function request(words: string[], more: Partial<ExecRequest> = {}): ExecRequest {
  const id = randomBytes(8).toString('hex');
  return { id, bootId: 'boot', unit: 'web@1.service', work: { type: 'command', words }, ...more };
}

async function finish(
  run: ExecHandle,
): Promise<{ stdout: string; stderr: string; result: ExecResult }> {
  const texts = { stdout: '', stderr: '' };
  for await (const { stream, data } of run.output)
    texts[stream] += Buffer.from(data).toString('latin1');
  const result = await run.result;
  run.detach();
  return { ...texts, result };
}

const script = (text: string, more?: Partial<ExecRequest>): ExecRequest =>
  request(['sh', '-c', text], more);
const job = (unit: string): ExecRequest => request([], { unit, work: { type: 'job' } });
const exited = (status: number): ExecResult => ({
  type: 'exited',
  exit: { code: 'exited', status },
});
const path = (name: string): string => join(manager.scratch, name);
const untilFile = (name: string, exists = true): Promise<true> =>
  eventually(
    () => existsSync(path(name)) === exists || null,
    () => name,
    60_000,
  );

type Step = 'hold' | 'start' | 'stop' | 'remove' | 'release';

// oxlint-disable jest/no-restricted-jest-methods -- The real steps run, and the spies only halt them.
/** The runner does nothing more after this step, and loses its connections, as if it were killed. */
async function dieAfter(step: Step, first: ExecRequest): Promise<void> {
  const keepers: Promise<void>[] = [];
  // oxlint-disable-next-line typescript/unbound-method -- It is called with its object below.
  const { listen: realListen } = ExecStdioStreams.prototype;
  const listen = jest.spyOn(ExecStdioStreams.prototype, 'listen');
  listen.mockImplementation(function (this: ExecStdioStreams, directory, beforeInput) {
    return realListen.call(this, directory, (socket) => {
      const keeper = beforeInput(socket);
      keepers.push(keeper);
      return keeper;
    });
  });
  const units = await new Promise<ExecSystemdClient>((resolve, reject) => {
    const spy = jest.spyOn(ExecSystemdClient.prototype, step);
    spy.mockImplementation(async function (this: ExecSystemdClient, name: string): Promise<void> {
      spy.mockRestore();
      await this[step](name);
      resolve(this);
      await new Promise(() => undefined);
    });
    runner.open(first).catch(reject);
  });
  await units.close();
  for (const streams of listen.mock.contexts)
    if (streams instanceof ExecStdioStreams) streams.close();
  listen.mockRestore();
  // A real death would end a systemd-run that is under way. Here it must not outlast the clean-up.
  await Promise.all(keepers);
  runner = openRunner();
}
// oxlint-enable jest/no-restricted-jest-methods

function suite(): void {
  beforeAll(async () => {
    manager = await startUserManager();
    load(
      'web@1.service',
      'Environment=WHO=%n',
      'ExecStartPre=/bin/false',
      'ExecStart=/usr/bin/tac',
    );
  });
  afterAll(() => manager.stop());
  beforeEach(() => void (runner = openRunner()));
  afterEach(async () => {
    await runner.close();
    const list = ['systemctl', '--user', 'list-units', '--no-legend', 'muster-run-*'];
    const left =
      (await runProgram(list, { env: manager.env, timeoutMs: commandTimeoutMs })).stdout +
      readdirSync(manager.unitDirectory).join(' ');
    if (left.includes('muster-run-')) throw new Error(`something is left: ${left}`);
  });

  test('a command has the environment of the unit, two outputs and its own status', async () => {
    const run = await runner.open(script('echo $WHO; echo oops >&2; sleep 600 & exit 217'));
    expect(await finish(run)).toEqual({
      stdout: 'web@1.service\n',
      stderr: 'oops\n',
      result: exited(217),
    });
  });

  test('any arguments arrive unchanged', async () => {
    const tricky = [
      ...'$%;\\"\'\n\t {}#'.split(''),
      '',
      '$WHO',
      '${WHO}',
      '%n',
      '\\x41',
      '\uffff',
      '\u{1f600}',
    ];
    const mixed = fc.string({ unit: fc.constantFrom(...tricky) });
    const random = fc
      .array(fc.integer({ min: 1, max: 0xd7ff }))
      .map((codes) => String.fromCodePoint(...codes));
    const words = [
      ...tricky,
      ...(await fc.sample(mixed, { numRuns: 300 })),
      ...(await fc.sample(random, { numRuns: 300 })),
    ];
    const { stdout } = await finish(await runner.open(request(['printf', '%s\\0', ...words])));
    expect(Buffer.from(stdout, 'latin1').toString().split('\0')).toEqual([...words, '']);
  });

  test('a reader that stalls holds the writer back, and loses nothing', async () => {
    const run = await runner.open(request(['cat']));
    const data = randomBytes(8 << 20);
    let sent = 0;
    const writing = (async () => {
      for (; sent < data.length; sent += 65_536)
        await run.write(data.subarray(sent, sent + 65_536));
      run.endInput();
    })();
    await finish(await runner.open(request(['sleep', '0.3'])));
    expect(sent).toBeLessThan(data.length / 2);
    expect(Buffer.from((await finish(run)).stdout, 'latin1').equals(data)).toBe(true);
    await writing;
  });

  test('a command whose caller has gone never sees an end of its input', async () => {
    const slowToStop =
      'trap "" TERM; touch ready; timeout -s KILL 1 env --ignore-signal cat && touch complete';
    const run = await runner.open(script(`${slowToStop}; until test -e left; do sleep 0.05; done`));
    await untilFile('ready');
    run.detach();
    run.endInput();
    writeFileSync(path('left'), '');
    expect(await run.result).toMatchObject({ stopped: 'hangup' });
    expect(existsSync(path('complete'))).toBe(false);
  });

  test('an id starts one command, whichever musterd is asked, and is forgotten later', async () => {
    const once = script('echo >>starts; until test -e go; do sleep 0.05; done; exit 3', {
      nohup: true,
    });
    const runs = await Promise.all([runner.open(once), runner.open(once)]);
    expect(runs.map(({ isNew }) => isNew)).toEqual([true, false]);
    for (const run of runs) run.detach();
    for (const step of ['follows', 'remembers']) {
      await runner.close();
      writeFileSync(path('go'), step);
      runner = openRunner();
      expect(await (await runner.open(once)).result).toEqual(exited(3));
    }
    expect(readFileSync(path('starts'), 'utf8')).toBe('\n');
    await runner.close();
    laterMs += 11 * 60_000;
    runner = openRunner();
    await untilFile(`runs/${once.id}`, false);
  });

  test('a run that a killed musterd has only noted is not started by the next one', async () => {
    const first = script('echo >>noted');
    const run = await runner.open(first);
    await finish(run);
    await runner.close();
    const note = { unit: first.unit, service: run.unit, kind: 'nohup', credentials: [] } as const;
    saveExecState(path(`runs/${first.id}`), note);
    runner = openRunner();
    expect(await (await runner.open(first)).result).toMatchObject({ type: 'unknown' });
    expect(readFileSync(path('noted'), 'utf8')).toBe('\n');
  });

  test.each<Step>(['hold', 'start', 'stop', 'remove', 'release'])(
    'a musterd that dies after the step %s repeats no command, and leaves nothing behind',
    async (step) => {
      for (const nohup of [true, false]) {
        writeFileSync(path('cut'), '');
        const first = script('echo >>cut; exit 3', { nohup });
        await dieAfter(step, first);
        const result = await (await runner.open(first)).result;
        const starts = readFileSync(path('cut')).length;
        expect(starts).toBeLessThanOrEqual(step === 'hold' ? 0 : 1);
        expect(readdirSync(path(`runs/${first.id}`))).toEqual(['note']);
        // This command is stopped wherever it has got to.
        if (step === 'start' && !nohup) continue;
        expect(result).toMatchObject(step === 'hold' ? { type: 'unknown' } : exited(3));
      }
    },
  );

  test.each<[Step, number, object]>([
    ['hold', 1, { type: 'unknown' }],
    ['start', 2, exited(2)],
    ['release', 2, exited(2)],
  ])('a job does not get an earlier result after a death at %s', async (step, starts, result) => {
    const unit = `${step}.service`;
    load(unit, 'Type=oneshot', `ExecStart=/bin/sh -c 'echo >>%n; exit $$(wc -l <%n)'`);
    expect(await (await runner.open(job(unit))).result).toEqual(exited(1));
    const second = job(unit);
    await dieAfter(step, second);
    expect(await (await runner.open(second)).result).toMatchObject(result);
    expect(readFileSync(path(unit))).toHaveLength(starts);
  });

  test('a command that systemd stops, as at the end of the lease, has not succeeded', async () => {
    const run = await runner.open(
      script('trap "exit 0" TERM; touch polite; while :; do sleep 0.05; done'),
    );
    await untilFile('polite');
    await runProgram(['systemctl', '--user', 'stop', run.unit], {
      env: manager.env,
      timeoutMs: commandTimeoutMs,
    });
    expect(await run.result).toMatchObject({ type: 'unknown' });
  });

  test.each([
    ['once.service', 'Type=oneshot', 'Once=yes'],
    ['auto.service', 'Type=exec', 'Ports=auto'],
  ])('a copy of %s needs no mark or port, and the unit is no job', async (unit, type, option) => {
    load(unit, type, 'ExecStart=/bin/false', '[X-Fleet]', option);
    expect(await (await runner.open(request(['true'], { unit }))).result).toEqual(exited(0));
    await expect(runner.open(job(unit))).rejects.toMatchObject({ code: 'not-runnable' });
  });

  test('a machine takes 16 runs, which block a reboot until they are stopped', async () => {
    const runs = await Promise.all(Array.from({ length: 16 }, () => runner.open(request(['cat']))));
    await expect(runner.open(request(['cat']))).rejects.toMatchObject({ code: 'too-many-runs' });
    expect(runner.blockers()).toHaveLength(16);
    expect(await runner.stop('web@2.service')).toEqual([]);
    expect(await runner.stop('web@.service')).toEqual(runs.map(({ unit }) => unit));
    expect(runner.blockers()).toEqual([]);
    runner.refuseWhile(() => true);
    await expect(runner.open(request(['cat']))).rejects.toMatchObject({ code: 'going-down' });
  });

  test('a machine that leaves its cluster keeps no run', async () => {
    await runner.open(request(['sleep', '600'], { nohup: true }));
    await runner.close();
    const { env, scratch: directory } = manager;
    await removeAllExecs({ manager: 'user', env, directory, clock: uptimeClock, log: memoryLog() });
    expect(existsSync(path('runs'))).toBe(false);
  });

  test('the time limit ends a command', async () => {
    const run = await runner.open(script('touch limited; exec cat', { timeoutMs: 600_000 }));
    await untilFile('limited');
    laterMs += 600_001;
    expect(await run.result).toMatchObject({ exit: { code: 'killed' }, stopped: 'timeout' });
  });

  test("the unit's own command gets the input", async () => {
    const run = await runner.open(request([], { work: { type: 'own-command' } }));
    await run.write(Buffer.from('a\nb\n'));
    run.endInput();
    expect(await finish(run)).toMatchObject({ stdout: 'b\na\n', result: exited(0) });
  });

  test('a terminal has the size of the window', async () => {
    const terminal = { rows: 11, columns: 77, term: 'vt100' };
    const run = await runner.open(
      script('echo $TERM $(stty size </dev/tty); exit 4', { terminal }),
    );
    expect(await finish(run)).toMatchObject({ stdout: 'vt100 11 77\r\n', result: exited(4) });
  });

  test('the time limit of somebody who has joined a job ends only the waiting', async () => {
    const command = 'echo >>joined; until test -e enough; do sleep 0.05; done; exit 5';
    load('joined.service', 'Type=oneshot', `ExecStart=/bin/sh -c '${command}'`);
    const first = await runner.open(job('joined.service'));
    await untilFile('joined');
    const second = await runner.open({ ...job('joined.service'), timeoutMs: 1 });
    expect(await second.result).toMatchObject({ type: 'unknown' });
    writeFileSync(path('enough'), '');
    expect(await first.result).toEqual(exited(5));
  });

  test('a job that is running is joined, and one that has ended runs again', async () => {
    const command = 'echo >>jobs; until test -e end; do sleep 0.05; done; exit 5';
    load('job.service', 'Type=oneshot', `ExecStart=/bin/sh -c '${command}'`);
    const first = await runner.open(job('job.service'));
    await untilFile('jobs');
    first.detach();
    const second = await runner.open(job('job.service'));
    writeFileSync(path('end'), '');
    expect([second.isNew, await second.result, await first.result]).toEqual([
      false,
      exited(5),
      exited(5),
    ]);
    expect(await (await runner.open(job('job.service'))).result).toEqual(exited(5));
    expect(readFileSync(path('jobs'), 'utf8')).toBe('\n\n');
  });

  test('a skipped job, and a copy that cannot be set up, have not started', async () => {
    const unit = 'skipped.service';
    load(
      unit,
      'Type=oneshot',
      'ExecStart=/bin/true',
      'EnvironmentFile=/missing',
      '[Unit]',
      'ConditionPathExists=/missing',
    );
    for (const each of [job(unit), request(['true'], { unit })])
      expect(await (await runner.open(each)).result).toMatchObject({ type: 'not-started' });
  });

  test.each([
    ['invalid-run', request(['true'], { id: '../12345678' })],
    ['invalid-run', request(['echo', '\0'])],
    ['invalid-run', request([])],
    ['other-boot', request(['true'], { bootId: 'earlier' })],
    ['unknown-run', request(['true'], { attachOnly: true })],
    ['not-here', request(['true'], { unit: 'dbus.service' })],
    ['not-runnable', job('web@1.service')],
  ])('a request is refused as %s', async (code, refused) => {
    await expect(runner.open(refused)).rejects.toMatchObject({ code });
  });
}

const reason = noUserManagerReason();
if (reason === null) suite();
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`a real systemd: left out, because ${reason}`, () => undefined);
