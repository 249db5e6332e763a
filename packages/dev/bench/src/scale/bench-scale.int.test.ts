// needs: etcd
// suite: nightly
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

// A run takes longer if the machine is busy.
jest.setTimeout(300_000);

const node = join(import.meta.dirname, '../../../../../scripts/node');
const program = join(import.meta.dirname, 'main.ts');
const run = (...args: readonly string[]) => promisify(execFile)(node, [program, ...args]);

test('a few simulated machines run units of every kind, and the table says so', async () => {
  const cases = 'basic,latency,list,conflicts,affinity,global,churn,unschedulable,failing,use';
  const size = ['--machines', '3', '--units', '12', '--start-ms', '20', '--ttl', '60'];
  const { stdout } = await run('--quick', '--shape', 'own-etcd', '--only', cases, ...size);
  const rows = stdout
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .slice(2)
    .map((line) => line.split('|').map((cell) => cell.trim()));
  const told = rows.map(([, what]) => what);
  for (const label of ['basic', 'conflicts', 'affinity', 'global', 'failing']) {
    expect(told).toContainEqual(expect.stringMatching(new RegExp(`^${label}: .*all active$`)));
  }
  for (const label of [
    'one more unit',
    'musterctl list-units',
    'churn',
    'unschedulable',
    'of top',
  ]) {
    expect(told).toContainEqual(expect.stringContaining(label));
  }
  for (const [, what, measured] of rows) expect([what, measured]).not.toContain('NaN');
});

test('workers with certificates get files, addresses and a new credential', async () => {
  const size = ['--machines', '2', '--units', '10', '--processes', '1', '--ttl', '60'];
  const { stdout } = await run('--quick', '--only', 'services,credential', ...size);
  expect(stdout).toMatch(
    /services: cost .* leader .* of CPU.* etcd .* of CPU.* machines .* of CPU/,
  );
  expect(stdout).toMatch(/a new credential for 10 units, 2 machines: writes +\| [1-9]/);
});

test.each([
  [['--only', 'everything'], '--only everything: there is no such case'],
  [['--machines', '0'], '--machines 0: it must be a whole number above 0'],
  [['--shape', 'round'], '--shape round: it must be installed, large or own-etcd'],
  [['--colour'], "Unknown option '--colour'"],
])('%j is refused with a sentence', async (args, sentence) => {
  const failed: unknown = await run(...args).catch((error: unknown) => error);
  expect(failed).toMatchObject({ code: 2, stderr: expect.stringContaining(sentence) });
});
