import { StoreUnavailableError, UnitFileSyntaxError } from '@muster/core/runtime/errors';
import { createLog } from './log.ts';

function collect(level: 'debug' | 'info' | 'warn' | 'error') {
  const lines: string[] = [];
  const log = createLog(level, { write: (line) => void lines.push(line) });
  return { log, lines: (): unknown[] => lines.map((line): unknown => JSON.parse(line)) };
}

test('a line has the fields, a time and the name of its level', () => {
  const { log, lines } = collect('info');
  log.child({ component: 'agent' }).info({ unit: 'a.service' }, 'unit started');
  expect(lines()).toEqual([
    {
      level: 'info',
      time: expect.stringMatching(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/),
      component: 'agent',
      unit: 'a.service',
      msg: 'unit started',
    },
  ]);
});

test('lines below the level are not written', () => {
  const { log, lines } = collect('warn');
  log.debug({}, 'a');
  log.info({}, 'b');
  log.warn({}, 'c');
  log.error({}, 'd');
  expect(lines()).toMatchObject([{ msg: 'c' }, { msg: 'd' }]);
});

test('a new level applies to all child logs', () => {
  const { log, lines } = collect('info');
  const agent = log.child({ component: 'agent' });
  const deep = agent.child({ unit: 'a.service' });
  log.setLevel('debug');
  for (const each of [log, agent, deep, log.child({ component: 'api' })]) each.debug({}, 'now');
  expect(lines()).toHaveLength(4);
  log.setLevel('error');
  for (const each of [log, agent, deep]) each.warn({}, 'no more');
  expect(lines()).toHaveLength(4);
});

test('an error is written with its causes, including large numbers', () => {
  const { log, lines } = collect('info');
  const err = new Error('no answer', { cause: new Error('refused', { cause: new Error('deep') }) });
  log.error({ err, size: 18_446_744_073_709_551_615n }, 'pass failed');
  expect(lines()).toMatchObject([
    {
      err: {
        message: 'no answer',
        stack: expect.any(String),
        cause: { message: 'refused', cause: { message: 'deep' } },
      },
    },
  ]);
});

test('a MusterError is written as a sentence, with its cause if that adds something', () => {
  const { log, lines } = collect('info');
  const cause = new Error('connect ECONNREFUSED');
  log.warn({ err: new StoreUnavailableError('etcd: connect ECONNREFUSED', { cause }) }, 'a');
  log.warn({ err: new StoreUnavailableError('etcd is away', { cause }) }, 'b');
  const code = 'store-unavailable';
  expect(lines()).toMatchObject([
    { err: { code, message: 'etcd: connect ECONNREFUSED' } },
    { err: { code, message: 'etcd is away', cause: 'connect ECONNREFUSED' } },
  ]);
  expect(JSON.stringify(lines())).not.toContain('stack');
});

test('muted errors are logged at the level debug, also by child logs', () => {
  const { log, lines } = collect('info');
  const agent = log.child({ component: 'agent' });
  const err = new StoreUnavailableError('etcd is away');
  log.mute('store-unavailable', true);
  agent.warn({ err }, 'no');
  log.error({ err }, 'no');
  log.error({ err: new UnitFileSyntaxError(1, 'odd') }, 'another kind');
  log.warn({}, 'no error');
  log.setLevel('debug');
  agent.warn({ err }, 'asked for');
  log.mute('store-unavailable', false);
  agent.warn({ err }, 'over');
  expect(lines()).toMatchObject([
    { msg: 'another kind' },
    { msg: 'no error' },
    { msg: 'asked for', level: 'debug' },
    { msg: 'over', level: 'warn' },
  ]);
});

test('names of error classes are not written', () => {
  const { log, lines } = collect('info');
  const each = new TypeError('each', { cause: new RangeError('why') });
  log.error({ err: new AggregateError([each], 'all') }, 'failed');
  expect(lines()).toMatchObject([{ err: { aggregateErrors: [{ cause: { message: 'why' } }] } }]);
  expect(JSON.stringify(lines())).not.toContain('"type"');
});

test.each([['a word'], [null], [{ type: 'mine' }]])(
  'if %j is thrown, it is written unchanged',
  (err) => {
    const { log, lines } = collect('info');
    log.error({ err }, 'failed');
    expect(lines()).toMatchObject([{ err }]);
  },
);
