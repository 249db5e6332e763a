import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import { InterruptedError, CommandFailedError } from '../args/errors.ts';
import type { Terminal } from '../output/terminal.ts';
import { pollOperationOrThrow } from './poll-operation.ts';
import type { OperationPollSpec } from './poll-operation.ts';

interface Answer {
  readonly revision: number;
  readonly silentSince?: number;
  readonly isDone?: true;
}
type Step = Answer | Error | ((signal: AbortSignal) => Promise<Answer>);

const down = new UnreachableError('musterd is down');
const apiError = (status: number): ApiError =>
  new ApiError(status, { error: { code: 'any', message: `status ${status}` } });
const done: Answer = { revision: 20, isDone: true };

/** A long poll that gets no answer. */
const hangs = (signal: AbortSignal): Promise<Answer> =>
  new Promise((_, reject) => {
    if (signal.aborted) reject(down);
    signal.addEventListener('abort', () => reject(down));
  });

/** Follows an operation that began at revision 10. The last step is repeated. */
function run(steps: Step[], more: Partial<Omit<OperationPollSpec<Answer>, 'onOutage'>> = {}) {
  const asked: number[] = [];
  const judged: number[] = [];
  const warnings: string[] = [];
  const terminal: Terminal = {
    print: () => {},
    printError: (line) => warnings.push(line),
    write: async () => {},
    progress: () => {},
    canPrompt: false,
    isLive: false,
    hasColour: false,
    openScreen: () => null,
  };
  const end = pollOperationOrThrow<Answer>({
    revision: 10,
    timeout: undefined,
    terminal,
    ask: async (known, signal) => {
      asked.push(known);
      const step = (steps.length > 1 ? steps.shift() : steps[0]) ?? done;
      if (step instanceof Error) throw step;
      return typeof step === 'function' ? step(signal) : step;
    },
    pauseMs: () => 0,
    isOver: ({ revision, isDone }) => {
      judged.push(revision);
      return isDone === true;
    },
    timedOut: (last) => `not done at ${last?.revision}`,
    goesOn: 'it goes on',
    ...more,
  });
  return { end, asked, judged, warnings };
}

test('each request continues from the last answer, and answers from before the start do not count', async () => {
  const { end, asked, judged, warnings } = run([
    { revision: 8, isDone: true },
    { revision: 10 },
    done,
  ]);
  expect(await end).toEqual(done);
  expect({ asked, judged, warnings }).toEqual({
    asked: [9, 8, 10],
    judged: [10, 20],
    warnings: [],
  });
});

test('each outage gets one warning, and the request after it does not wait for a change', async () => {
  const { end, asked, warnings } = run([down, down, { revision: 11 }, apiError(503), done]);
  await end;
  expect(asked).toEqual([9, 0, 0, 11, 0]);
  expect(warnings).toEqual([
    'warning: musterd is down; waiting on',
    'warning: status 503; waiting on',
  ]);
});

test('a long outage ends the waiting with its error', async () => {
  await expect(run([down], { outageTimeoutMs: 100 }).end).rejects.toBe(down);
});

test('an answer renews the patience', async () => {
  expect(await run([down, { revision: 11 }, down, done], { outageTimeoutMs: 400 }).end).toEqual(
    done,
  );
});

test('answers from the cache are not judged, and use up no patience', async () => {
  const cached = { revision: 11, silentSince: 1 };
  const { end, judged, warnings } = run([cached, cached, done], { outageTimeoutMs: 0 });
  await end;
  expect(judged).toEqual([20]);
  expect(warnings).toEqual(['warning: etcd does not answer; waiting on']);
});

test('a limit that ends during an outage of musterd can end with its error', async () => {
  await expect(run([down], { timeout: 0.05, throwsOnTimeout: true }).end).rejects.toBe(down);
});

test('a refusal is no outage', async () => {
  const { end, asked } = run([apiError(403), done]);
  await expect(end).rejects.toThrow('status 403');
  expect(asked).toHaveLength(1);
});

test.each<[string, Step[], Partial<OperationPollSpec<Answer>>]>([
  ['a long poll', [hangs], {}],
  ['an outage', [down], {}],
  ['a pause', [done], { pauseMs: () => 3_600_000 }],
])('the time limit ends %s', async (_, steps, more) => {
  const { end } = run([{ revision: 11 }, ...steps], { timeout: 0.0505, ...more });
  await expect(end).rejects.toStrictEqual(new CommandFailedError('not done at 11'));
});

test('a failure of the operation counts even if its answer comes after the limit', async () => {
  const late: Step = (signal) => hangs(signal).catch(() => done);
  const isOver = (): never => {
    throw new CommandFailedError('called off');
  };
  await expect(run([late], { timeout: 0.01, isOver }).end).rejects.toThrow('called off');
});

test('Ctrl-C ends a long poll without a warning', async () => {
  const { end, warnings } = run([hangs]);
  process.emit('SIGINT');
  await expect(end).rejects.toStrictEqual(new InterruptedError('interrupted; it goes on'));
  expect(warnings).toEqual([]);
});
