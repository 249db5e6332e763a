import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { longLease, waitFor } from '@muster/lab/lab';

jest.setTimeout(400_000);

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.up(2, longLease);
});
afterAll(() => cluster?.lab.down());

/** Each run numbers its lines. The shell writes them itself, so journald knows their unit. */
const file = `[Service]
ExecStart=/bin/sh -c 'n=0; while :; do n=$$((n+1)); echo "says %i %H $$INVOCATION_ID $$n"; sleep 0.2; done'
`;
const talker = (instance: number) => ({ name: `talk@${instance}.service`, file });
const said = (text: string): string[] => text.match(/^says .*$/gm) ?? [];

/** Returns what journalctl itself has on both machines. */
async function logged(): Promise<string[]> {
  const command = "journalctl --sync; journalctl -o cat -u 'talk@*' || true";
  return (await Promise.all([1, 2].map((each) => cluster.lab.sh(each, command)))).flatMap(said);
}

test.each([
  ['missing', '/bin/slep', 'Failed at step EXEC spawning /bin/slep'],
  ['short', '/bin/sh -c "echo no price; exit 3"', ']: no price'],
])('a failure has the lines that journald read only afterwards: %s', async (name, exec, line) => {
  const { lab } = cluster;
  const id = (await lab.sh(1, 'cat /etc/machine-id')).trim();
  const text = `[Service]\nExecStart=${exec}\n[X-Fleet]\nMachineID=${id}\n`;
  await lab.try(1, `mkdir /root/${name} && cat >/root/${name}/${name}.service`, text);
  await lab.sh(
    1,
    `systemctl kill -s STOP systemd-journald
    musterctl apply --yes --no-block --project ${name} /root/${name} &&
      until systemctl -q is-failed ${name}; do sleep 0.1; done
    systemctl kill -s CONT systemd-journald && journalctl --sync`,
  );
  const report = await waitFor(
    'a stuck rollout',
    async () => {
      const { stdout } = await lab.musterctl(['rollout', name]);
      return stdout.includes('stuck')
        ? { done: true, value: stdout }
        : { done: false, saw: stdout };
    },
    60_000,
  );
  await lab.musterctl(['destroy', name]);
  expect(report).toContain(line);
});

test('journal -f loses and repeats no line in a scale, restarts of musterd and a drain', async () => {
  const { lab } = cluster;
  const musterctl = async (...args: string[]): Promise<string> => {
    const ran = await lab.musterctl(args);
    expect(ran).toMatchObject({ status: 0 });
    return ran.stdout;
  };
  await cluster.launch([talker(1)]);
  const program = join(import.meta.dirname, '../../../../../dist/musterctl.cjs');
  const args = ['journal', '-f', '-n', 'all', '-o', 'cat', 'talk@*'];
  const child = spawn(process.execPath, [
    program,
    '--endpoint',
    `unix:${await lab.socket(1)}`,
    ...args,
  ]);
  let [out, err] = ['', ''];
  child.stdout.on('data', (piece: Buffer) => (out += piece.toString()));
  child.stderr.on('data', (piece: Buffer) => (err += piece.toString()));
  const untilShown = async (): Promise<void> => {
    let wanted: string[] = [];
    await waitFor(
      'all lines so far',
      async () => {
        if (wanted.length === 0) wanted = await logged();
        const lacking = wanted.find((line) => !out.includes(`${line}\n`));
        return wanted.length > 0 && lacking === undefined
          ? { done: true, value: null }
          : { done: false, saw: `no "${lacking}": ${err}` };
      },
      90_000,
    );
  };
  const ofMachine = (lines: string[], machine: number): string[] =>
    lines.filter((line) => line.includes(` ${cluster.at(machine).name} `));
  try {
    await untilShown();
    await cluster.launch([2, 3, 4].map(talker));
    await untilShown();
    for (const machine of [2, 1]) {
      await lab.sh(machine, 'systemctl restart musterd');
      await cluster.settled();
    }
    await musterctl('drain', cluster.at(2).name);
    await musterctl('stop', 'talk@{1..4}');
    await untilShown();
  } finally {
    child.kill();
  }
  const all = await logged();
  // The sort is stable, so the lines of each run have to be in order.
  const byRun = (lines: string[]): string[] =>
    lines.toSorted((a, b) => a.replace(/\d+$/, '').localeCompare(b.replace(/\d+$/, '')));
  expect(byRun(said(out))).toEqual(byRun(all));
  expect(err).toContain('trying again');

  // The drained machine is still asked, also for units that are on no machine.
  await musterctl('unload', 'talk@{1..4}');
  const later = said(await musterctl('journal', '-n', 'all', '-o', 'cat', 'talk@*'));
  expect(ofMachine(all, 2)).not.toEqual([]);
  expect([...ofMachine(later, 1), ...ofMachine(later, 2)]).toEqual(all);
  const last = await musterctl('journal', '-n3', '-ocat', '-g', '^says', '--since=-1h', 'talk@*');
  expect(said(last)).toEqual(later.slice(-3));
});
