import type { ApiClient } from '@muster/client/client';
import type { RolloutBody } from '@muster/protocol/bodies';
import { earlierFailureNotes, FailureLogCache, stuckRolloutMessage } from './failure-logs.ts';

const invocationId = 'a'.repeat(32);
const reason = 'GET http://10.32.0.13:8080/up: 500, for 30s (CheckStartSec=)';
const row = { to: 'launched', machines: ['m1'], reason: null, hasLastGoodFile: true } as const;

function stuck(state: 'done' | 'failed'): RolloutBody {
  const rollback = { state, reason: state === 'failed' ? '1/FAILURE' : null };
  const failure = { machine: 'm1', invocationId, code: 'unhealthy', rollback };
  const first = { unit: 'web@1.service', to: 'launched', machines: ['m1'], reason } as const;
  return {
    revision: 10,
    project: 'shop',
    number: 3,
    origin: { by: 'root' },
    subject: null,
    restores: null,
    state: 'stuck',
    why: `web@1.service: ${reason}`,
    stuckAt: { code: 'failed', unit: 'web@1.service' },
    since: null,
    synced: null,
    completed: [2],
    units: [
      { ...(state === 'done' ? row : {}), ...first, state: 'failed', failure },
      { ...row, unit: 'web@2.service', state: 'waiting' },
      { ...row, unit: 'web@3.service', state: 'waiting' },
    ],
  };
}

const entry = (MESSAGE: unknown, more = {}): object => ({
  MESSAGE,
  SYSLOG_IDENTIFIER: 'web',
  _PID: '812',
  _SYSTEMD_INVOCATION_ID: invocationId,
  ...more,
});

function journalOf(entries: readonly object[]): Pick<ApiClient, 'journal'> {
  return {
    async *journal(_unit, { invocation }) {
      for (const each of entries) {
        const isOfRun =
          '_SYSTEMD_INVOCATION_ID' in each && each._SYSTEMD_INVOCATION_ID === invocation;
        if (isOfRun || invocation === undefined) yield Buffer.from(`${JSON.stringify(each)}\n`);
      }
    },
  };
}

const report = (client: Pick<ApiClient, 'journal'>, rollout = stuck('done')): Promise<string[]> =>
  new FailureLogCache(client).report(rollout, (id) => id);

test('a failure has the lines of its own run, and they cannot steer the terminal', async () => {
  const client = journalOf([
    entry([...Buffer.from('no \u001b[2Jprice\nerror: forged')]),
    entry('Stopped web.', { _PID: '1', SYSLOG_IDENTIFIER: 'systemd' }),
    entry('listening', { _SYSTEMD_INVOCATION_ID: 'b'.repeat(32) }),
  ]);
  expect(await report(client)).toEqual([
    `Unit web@1.service failed on m1: ${reason}`,
    '  web[812]: no \\x1b[2Jprice',
    '  web[812]: error: forged',
    'Unit web@1.service is back on its last working version',
  ]);
});

test('JSON gets the last 10 lines', async () => {
  const numbers = Array.from({ length: 12 }, (_, i) => String(i));
  const runs = new FailureLogCache(journalOf(numbers.map((each) => entry(each))));
  expect((await runs.added(stuck('done'))).units[0]?.failure).toMatchObject({
    lines: numbers.slice(2).map((each) => `web[812]: ${each}`),
  });
});

test('a machine that does not answer costs only the lines', async () => {
  const silent: Pick<ApiClient, 'journal'> = {
    async *journal(_name, _query, signal) {
      yield await new Promise<Uint8Array>((_, reject) => {
        signal?.addEventListener('abort', () => reject(new Error('aborted')));
      });
    },
  };
  expect(await report(silent, stuck('failed'))).toEqual([
    `Unit web@1.service failed on m1: ${reason}`,
    'Unit web@1.service fails with its last working version as well: 1/FAILURE',
  ]);
});

test('the last line says what runs, and how to go on', () => {
  expect(stuckRolloutMessage(stuck('done'), 'musterctl', false)).toBe(
    'shop is stuck at revision 3: web@1.service failed its health check (Check=); web@{1..3}.service run their last working version. Correct it, or: musterctl rollout undo shop. If the file is not to blame: musterctl rollout retry shop',
  );
  expect(stuckRolloutMessage(stuck('failed'), 'musterctl', true)).toContain(
    'web@1.service fails with its last working version as well; web@{2,3}.service run their last working version. Correct it, or: musterctl rollout undo --prune shop',
  );
});

function stuckWith(details: { isDown: true } | { isOnce: true }): RolloutBody {
  const failure = { machine: 'm1', invocationId, ...details };
  const common = { to: 'launched', machines: ['m1'], reason } as const;
  const units = [
    { ...common, unit: 'web@1.service', state: 'failed', failure },
    { ...common, unit: 'next.service', state: 'waiting' },
  ] as const;
  return { ...stuck('done'), units };
}

test('the last line says that a service is down', () => {
  expect(stuckRolloutMessage(stuckWith({ isDown: true }), 'musterctl', false)).toContain(
    '; web@1.service is down, and was not rolled back;',
  );
});

test('a failed job with Once=yes needs a changed file or a restart', () => {
  const rollout = { ...stuckWith({ isOnce: true }), completed: [] };
  expect(stuckRolloutMessage(rollout, 'musterctl', false)).toContain(
    'next.service is waiting. Apply a corrected version of the job, or restart it if the cause was a variable or the data',
  );
  expect(earlierFailureNotes(rollout, 'musterctl')).toEqual([
    expect.stringMatching(/earlier run.*musterctl restart web@1.service$/),
  ]);
  expect(earlierFailureNotes(stuck('done'), 'musterctl')).toEqual([]);
});

test('a unit that is blocked during a reboot is not called a mistake', () => {
  const stuckAt = { code: 'blocked', unit: null, isDuringReboot: true } as const;
  const message = stuckRolloutMessage({ ...stuck('done'), stuckAt }, 'musterctl', false);
  expect(message).toContain('goes on by itself');
  expect(message).not.toContain('Correct it');
});
