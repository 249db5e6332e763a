import type { JournalOptions } from '@muster/client/client';
import { clusterProblemLines } from '../output/problem-lines.ts';
import { fetchProblemLogs } from './problem-logs.ts';

const invocationId = 'a'.repeat(32);
const copy = { unit: 'dump.service', machine: 'm1', since: 2000 };
const texts = { key: 'key', title: 'title', why: 'why' };
const common = { ...texts, units: [], unitCount: 0, machines: [], since: null };

const entry = (ms: number, id: string, MESSAGE: string): Buffer => {
  const run = { __REALTIME_TIMESTAMP: `${ms}000`, _SYSTEMD_INVOCATION_ID: id };
  return Buffer.from(`${JSON.stringify({ ...run, _COMM: 'dump', MESSAGE })}\n`);
};

async function* journal(_unit: string, { invocation }: JournalOptions): AsyncGenerator<Uint8Array> {
  if (invocation !== invocationId) yield entry(1000, 'b'.repeat(32), 'an earlier run');
  yield entry(2001, invocationId, 'wrong password\u001b[2J');
}

function refuse(): never {
  throw new Error('forbidden');
}

describe.each([
  { ...common, code: 'unit-failed', example: { ...copy, invocationId } },
  { ...common, code: 'job-failed', example: copy },
])('$code', (problem) => {
  async function printedLog(read: typeof journal): Promise<string[]> {
    const logs = await fetchProblemLogs({ journal: read }, [problem]);
    return clusterProblemLines({ causes: [problem], total: 1 }, logs).slice(3, -1);
  }

  test('shows the lines of the failed run, without control characters', async () => {
    expect(await printedLog(journal)).toEqual([
      expect.stringMatching(/^ {8}dump: wrong password[ -~]*$/),
    ]);
  });

  test('is shown without lines if the log is refused', async () => {
    expect(await printedLog(refuse)).toEqual([]);
  });
});
