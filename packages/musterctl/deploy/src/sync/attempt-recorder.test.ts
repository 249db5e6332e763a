import type { Terminal } from '@muster/cli-base/output/terminal';
import type { AttemptRequest, ProjectsBody } from '@muster/protocol/bodies';
import { AttemptRecorder } from './attempt-recorder.ts';

test('the log of a commit that was applied ends with the warnings about it', async () => {
  const recordAttempt = jest.fn(
    async (_project: string, _request: AttemptRequest) => ({}) as never,
  );
  const attempt = new AttemptRecorder({
    client: { recordAttempt, attemptLog: jest.fn() },
    terminal: { printError: () => {} } as Partial<Terminal> as Terminal,
    job: { unit: 'sync.service', machine: 'a', invocationId: 'b', isTrial: false },
    known: { revision: 1, projects: [] } as ProjectsBody,
    commit: 'c',
  });
  attempt.project = 'shop';
  attempt.warnings = ['warning: stale'];
  await attempt.building(async () => attempt.terminal.printError('built'));
  await attempt.finish('applied');
  expect(recordAttempt.mock.lastCall?.[1]).toMatchObject({ log: 'built\nwarning: stale\n' });
});
