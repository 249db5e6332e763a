// lab: 50 s, busy
// needs: etcdctl git
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { Cluster } from '@muster/lab/cluster';
import { UnitRepository } from '@muster/lab/fixtures/unit-repository';
import type { Files } from '@muster/lab/fixtures/unit-repository';
import { waitFor } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';
import { roundsMissedByMore, ServicePoller } from '@muster/lab/service-poller';
import type { Polled } from '@muster/lab/service-poller';
import { Random } from '@muster/sim/random';
import { holdApply } from './held-apply.ts';

jest.setTimeout(180_000);

const labScript = resolve(import.meta.dirname, '../../../../../scripts/lab');
let cluster: Cluster;
let repository: UnitRepository;
beforeAll(async () => {
  repository = new UnitRepository();
  cluster = await Cluster.up(5);
});
afterAll(async () => {
  repository?.remove();
  await cluster?.lab.down();
});

/** Runs a command on each machine that has power. @returns the lines of its output */
async function everywhere(command: string): Promise<{ machine: number; line: string }[]> {
  const machines = (await cluster.lab.status()).machines.filter(({ state }) => state === 'running');
  const lines = machines.map(async ({ machine }) =>
    (await cluster.lab.sh(machine, command))
      .split('\n')
      .filter(Boolean)
      .map((line) => ({ machine, line })),
  );
  return (await Promise.all(lines)).flat();
}

/** One run of a unit, as the environment of its processes shows it. */
interface Run {
  readonly unit: string;
  readonly version: string;
  readonly invocation: string;
  readonly machine: number;
}

/** The line of a unit file by which `runs` recognises its processes. */
const mark = (version: string): string => `Environment=RUNS=%n:${version}`;

/** Returns what runs of the units with this prefix, sorted by unit. muster is not asked. */
async function runs(prefix: string): Promise<Run[]> {
  const lines = await everywhere(
    `grep -aHszE '^(RUNS=${prefix}|INVOCATION_ID=)' /proc/[0-9]*/environ | tr '\\0' '\\n'`,
  );
  const invocations = new Map<string, string>();
  const found = new Map<string, Run>();
  for (const { machine, line } of lines) {
    const [path, name, value = '', version = ''] = line.split(/[:=]/);
    // systemd puts its own variables before those of the unit.
    if (name === 'INVOCATION_ID') invocations.set(`${machine}${path}`, value);
    const invocation = invocations.get(`${machine}${path}`);
    if (invocation === undefined) throw new Error(`no invocation id for ${line}`);
    if (name === 'RUNS') found.set(invocation, { unit: value, version, invocation, machine });
  }
  return [...found.values()].sort((a, b) => (a.unit < b.unit ? -1 : 1));
}

function expectVersion(found: readonly Run[], units: readonly string[], version: string): void {
  expect(found.map((run) => `${run.unit} ${run.version}`)).toEqual(
    units.map((unit) => `${unit} ${version}`),
  );
}

function expectSuccess({ status, stdout, stderr }: Ran): void {
  if (status !== 0)
    throw new Error(`musterctl ended with ${status}:\n${stdout.slice(-2000)}${stderr}`);
}

/** Repeats the assertions until they hold. */
function eventually<T>(what: string, check: () => Promise<T>): Promise<T> {
  return waitFor(what, async () => ({ done: true, value: await check() }), 60_000);
}

function apply(subject: string, files: Files, ...flags: string[]): Promise<Ran> {
  repository.commit(subject, files);
  return cluster.lab.musterctl(['apply', '--yes', ...flags, repository.directory]);
}

// Each test begins with what the one before it has left running.
describe('a template with six instances', () => {
  const numbers = [1, 2, 3, 4, 5, 6];
  const instances = numbers.map((i) => `web@${i}.service`);

  /** The server listens only after 300 ms, so that the poller cannot overlook a restart. */
  const shop = (version: string, dropIn = ''): Files => ({
    'muster.yaml': 'project: shop\nunits:\n  web@: 6\n',
    'web@.service': `[Service]
Type=notify
NotifyAccess=all
${mark(version)}
ExecStartPre=/bin/sh -c 'echo %n >> /run/starts; sleep 0.3'
ExecStart=node -e "net.createServer((s) => s.on('error', () => {}).end('here')).listen(800%i, () => child_process.exec('systemd-notify --ready'))"
[X-Fleet]
MinReadySec=300ms
`,
    ...(dropIn === '' ? {} : { 'web@.service.d/change.conf': dropIn }),
  });

  /** With `Type=simple` the start job succeeds, and the unit fails just after it. */
  const broken = shop(
    'broken',
    '[Service]\nType=simple\nExecStart=\nExecStart=/opt/missing\n[X-Fleet]\nMinReadySec=2s\n',
  );

  /** Returns the instances that were started since the last call, once for each start. */
  async function takeStarts(): Promise<string[]> {
    const lines = await everywhere('touch /run/starts; cat /run/starts; rm /run/starts');
    return lines.map(({ line }) => line).sort();
  }

  async function pollDuring(act: () => Promise<Ran>): Promise<ReadonlyMap<number, Polled>> {
    const addresses = (await cluster.lab.status()).machines.map(({ address }) => address);
    const poller = new ServicePoller(
      cluster.lab,
      numbers.map((i) => 8000 + i),
      addresses,
    );
    let polled: ReadonlyMap<number, Polled>;
    try {
      await poller.begun;
      expectSuccess(await act());
    } finally {
      polled = await poller.stop();
    }
    for (const { polls } of polled.values()) expect(polls).toBeGreaterThan(10);
    return polled;
  }

  /** @returns the five instances that run on */
  async function applyBroken(): Promise<Run[]> {
    const before = await runs('web@');
    expect(await apply('a missing program', broken, '--no-atomic')).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/stuck.*rollout undo shop/s),
    });
    const tried = await takeStarts();
    expect(tried).toHaveLength(1);
    const others = before.filter(({ unit }) => unit !== tried[0]);
    expect(others).toHaveLength(5);
    expect(await runs('web@')).toEqual(others);
    return others;
  }

  beforeAll(async () => expectSuccess(await apply('the first version', shop('v1'))));
  beforeEach(takeStarts);

  test('a new commit restarts each instance once, and never two are down', async () => {
    const polled = await pollDuring(() => apply('the second version', shop('v2')));
    expect(roundsMissedByMore(polled, 1)).toEqual([]);
    // The poller does notice an instance that is down.
    expect(roundsMissedByMore(polled, 0)).not.toEqual([]);
    expectVersion(await runs('web@'), instances, 'v2');
    expect(await takeStarts()).toEqual(instances);
  });

  const noGap = '[Unit]\nDescription=Always there\n[X-Fleet]\nMaxUnavailable=0\n';

  test('another Description= and [X-Fleet] reach systemd, and restart nothing [nightly]', async () => {
    const before = await runs('web@');
    expectSuccess(await apply('no more gaps', shop('v2', noGap)));
    const shown = await everywhere("systemctl show -P Description 'web@*'");
    expect(shown.map(({ line }) => line)).toEqual(instances.map(() => 'Always there'));
    expect(await runs('web@')).toEqual(before);
    expect(await takeStarts()).toEqual([]);
  });

  test('with MaxUnavailable=0 each instance is started once, and none is ever down [nightly]', async () => {
    const polled = await pollDuring(() => apply('the third version', shop('v3', noGap)));
    expect(roundsMissedByMore(polled, 0)).toEqual([]);
    expectVersion(await runs('web@'), instances, 'v3');
    expect(await takeStarts()).toEqual(instances);
  });

  test('a missing program is rolled back, and neither an undo nor a retry ends elsewhere', async () => {
    const { lab } = cluster;
    const undone = { status: 1, stderr: expect.stringMatching(/EXEC spawning.*are back/s) };
    expect(await apply('a missing program', broken)).toMatchObject(undone);
    const restored = await runs('web@');
    expect(restored).toHaveLength(6);
    expect(await lab.musterctl(['rollout', 'shop', '--exit-code'])).toMatchObject({
      status: 4,
      stdout: expect.stringContaining('EXEC spawning'),
    });
    expectSuccess(await lab.musterctl(['rollout', 'undo', 'shop']));
    expect(await runs('web@')).toEqual(restored);
    expect(await lab.musterctl(['rollout', 'retry', 'shop'])).toMatchObject(undone);
    expect(await runs('web@')).toHaveLength(6);
  });

  test('with --no-atomic it takes down one instance, and a corrected commit reaches all', async () => {
    await applyBroken();
    expect(
      await cluster.lab.musterctl(['plan', '--exit-code', repository.directory]),
    ).toMatchObject({ status: 4, stderr: expect.stringContaining('is stuck') });
    const polled = await pollDuring(() => apply('the correction', shop('v4')));
    expect(roundsMissedByMore(polled, 1)).toEqual([]);
    expectVersion(await runs('web@'), instances, 'v4');
    expect(await takeStarts()).toEqual(instances);
  });

  test('in a stuck rollout an instance fails over with its old content, and undo ends it [nightly]', async () => {
    const before = await runs('web@');
    const others = await applyBroken();
    // Machine 1 has the API that the test uses.
    const lost = Math.max(...others.map(({ machine }) => machine));
    await cluster.lab.kill(lost);
    // If the failed instance was there too, it gets its last healthy version elsewhere.
    const expected = before
      .filter((run) => run.machine === lost || others.some(({ unit }) => unit === run.unit))
      .map(({ unit }) => unit);
    const survivors = await eventually('the instances of that machine to run again', async () => {
      const found = await runs('web@');
      expectVersion(found, expected, 'v4');
      return found;
    });
    expect(survivors).toEqual(
      expect.arrayContaining(others.filter(({ machine }) => machine !== lost)),
    );

    expectSuccess(await cluster.lab.musterctl(['rollout', 'undo', '--yes', 'shop']));
    const after = await runs('web@');
    expectVersion(after, instances, 'v4');
    expect(after).toEqual(expect.arrayContaining(survivors));
  });
});

describe('an apply of 300 units ends wholly old or wholly new [nightly]', () => {
  const random = new Random(Number(process.env['SEED'] ?? 1));

  /** From one version to the next, 20 units go, 20 are new and all others change. */
  const unitsOf = (version: number): string[] =>
    Array.from({ length: 300 }, (_, i) => `job-${1000 + 20 * version + i}.service`);

  /** No two texts are the same, so that they take several transactions. */
  const jobs = (version: number): Files => ({
    'muster.yaml': 'project: jobs\n',
    ...Object.fromEntries(
      unitsOf(version).map((unit) => [
        unit,
        `[Unit]\nDescription=${unit} ${version}\n[Service]\n${mark(String(version))}\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMinReadySec=0\n`,
      ]),
    ),
  });

  /** Opens a shell on the machine beforehand. @returns a function that kills its musterd at once */
  async function prepareKill(machine: number): Promise<() => Promise<void>> {
    const script =
      'pid=$(systemctl show -P MainPID musterd); echo; read go && [ $pid != 0 ] && kill -KILL $pid';
    const args = ['--name', cluster.lab.name, 'sh', String(machine), 'sh', '-c', script];
    const shell = spawn(labScript, args);
    const closed = once(shell, 'close');
    await once(shell.stdout, 'data');
    return async () => {
      shell.stdin.end('\n');
      expect(await closed).toEqual([0, null]);
    };
  }

  /** Returns the machine that leads, and another one for the API. */
  async function roles(): Promise<{ leader: number; via: number }> {
    const { machines } = await cluster.lab.status();
    const off = machines.filter(({ state }) => state === 'off').map(({ machine }) => machine);
    const leader = await cluster.settled(off);
    const via = machines.find(({ machine }) => machine !== leader && !off.includes(machine));
    return { leader, via: via?.machine ?? 0 };
  }

  /** Waits until the stored units and the processes are those of one commit. @returns its version */
  async function waitForOneVersion(oldest: number): Promise<number> {
    const api = await cluster.api();
    return eventually('the units to be those of one commit', async () => {
      const { state, why, subject, number } = await api.rollout('jobs');
      expect({ state, why }).toEqual({ state: 'done', why: null });
      const version = Number(subject);
      expect(version).toBeGreaterThanOrEqual(oldest);
      const stored = (await api.units()).filter(({ name }) => name.startsWith('job-'));
      expect(stored.map(({ description }) => description)).toEqual(
        unitsOf(version).map((unit) => `${unit} ${version}`),
      );
      expectVersion(await runs('job-'), unitsOf(version), String(version));
      expect((await api.rollout('jobs')).number).toBe(number);
      return version;
    });
  }

  /** Resolves when etcd has written `count` keys with this prefix after the revision. */
  async function waitForWrites(prefix: string, count: number, revision: number): Promise<void> {
    const { endpoints } = await cluster.lab.status();
    const watch = ['watch', `--endpoints=${endpoints[0]}`, `--rev=${revision + 1}`, '--prefix'];
    const args = ['--name', cluster.lab.name, 'net', 'etcdctl', ...watch, `/muster/${prefix}`];
    const etcdctl = spawn(labScript, args, { timeout: 60_000 });
    let seen = 0;
    for await (const line of createInterface({ input: etcdctl.stdout })) {
      if (line === 'PUT') seen += 1;
      if (seen === count) break;
    }
    etcdctl.kill();
    etcdctl.stdout.destroy();
    if (seen < count) throw new Error(`only ${seen} of ${count} keys of ${prefix} were written`);
  }

  beforeAll(async () => expectSuccess(await apply('0', jobs(0))));

  // The API writes the files and then the project. The leader writes units and assignments.
  const kills = (
    [
      ['musterctl', 'file/', 300],
      ["the API's musterd", 'file/', 300],
      ["the API's musterd", 'project/', 1],
      ['the leader', 'unit/', 200],
      ['the leader', 'assignment/', 300],
    ] as const
  ).map(([victim, prefix, most], i) => ({
    victim,
    prefix,
    count: 1 + random.below(most),
    version: i + 1,
  }));

  test.each(kills)('$victim is killed after write $count of $prefix', async (moment) => {
    const { victim, prefix, count, version } = moment;
    const before = await runs('job-');
    const { leader, via } = await roles();
    const api = await cluster.api(via);
    const written = waitForWrites(prefix, count, (await api.rollout('jobs')).revision);
    repository.commit(String(version), jobs(version));
    const held = await holdApply(await cluster.lab.socket(via), ['--prune', repository.directory]);
    const kill =
      victim === 'musterctl'
        ? async () => held.kill()
        : await prepareKill(victim === 'the leader' ? leader : via);
    const answered = held.release();
    await written;
    await kill();

    const ran = await held.ended;
    if (victim === 'the leader') expectSuccess(ran);
    // A musterd that lives finishes a request even if its client is gone.
    const mayStay =
      victim === "the API's musterd" && prefix === 'file/' && (await answered) === null;
    const reached = await waitForOneVersion(mayStay ? 0 : version);
    if (reached === version) return;
    expect(ran.status).toBe(3);
    expect(await runs('job-')).toEqual(before);
  });
});
