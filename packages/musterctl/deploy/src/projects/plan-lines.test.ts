import { expandBraces } from '@muster/cli-base/args/expand-braces';
import type { UnitChangeWithPath, OptionChangeWithLine } from './located-plan.ts';
import { optionChangeLines } from './option-lines.ts';
import { planLines, planWarningLines } from './plan-lines.ts';
import { redactPlanContents } from './plan-values.ts';

function changes(names: string, more: Partial<UnitChangeWithPath>): UnitChangeWithPath[] {
  return expandBraces(`${names}.service`).map((unit) => ({
    unit,
    action: 'update',
    from: 'launched',
    to: 'launched',
    isAdopted: false,
    isRestarted: false,
    isGlobal: false,
    atOnce: null,
    isFirst: false,
    options: [],
    byHand: null,
    placement: null,
    warnings: [],
    path: `units/${unit}`,
    ...more,
  }));
}

function option(before: string[], after: string[]): OptionChangeWithLine {
  return { section: 'Service', name: 'X', before, after, needsRestart: true, path: 'a', line: 2 };
}

function planOf(all: UnitChangeWithPath[][]) {
  return {
    revision: 1,
    project: 'shop',
    id: '8d1f03a',
    base: 1,
    number: 2,
    hasChanges: true,
    origin: { by: 'root@node-1', commit: '3f9a2c1ffff-dirty' },
    subject: 'more\x1b[2J',
    restores: null,
    changes: all.flat(),
    others: [],
    refusals: [],
  };
}

function text(all: UnitChangeWithPath[][], isFull = false): string {
  return planLines(planOf(all), { machineOf: (id) => id, hasColour: false, isFull }).join('\n');
}

test.each([
  ['MemoryMax', '1G', '2G', '1G', '2G'],
  ['ExecStart', 'db -p one', 'db -p two', '(old value)', '(new value)'],
  ['UnknownOption', 'one', 'two', '(old value)', '(new value)'],
  ['Environment', 'A=1 PASS=one', 'A=1 PASS=two', 'PASS=(old value)', 'PASS=(new value)'],
  ['Environment', '"A=\\" b=1"', '"A=\\" b=2"', 'A=(old value)', 'A=(new value)'],
  ['Environment', 'A=1 B=2', 'B=2 A=1', '(old value)', '(new value)'],
])('in a log, %s=%s -> %s is %s -> %s', (name, old, now, before, after) => {
  const plan = planOf([changes('db', { options: [{ ...option([old], [now]), name }] })]);
  expect(redactPlanContents(plan, 'risky').changes[0]?.options).toMatchObject([
    { name, before: [before], after: [after] },
  ]);
});

test('a plan says who takes over whose data', () => {
  const renamedUnit = { action: 'create', from: null, path: null } as const;
  expect(
    text([
      changes('pg', { ...renamedUnit, inheritsFrom: ['db.service'] }),
      changes('new@1', { ...renamedUnit, inheritsFrom: ['old@1.service'] }),
      changes('new@2', { ...renamedUnit, inheritsFrom: ['old@2.service'] }),
      changes('old@{1,2}', { action: 'leave', hasHeir: true }),
      changes('db', { action: 'destroy', to: null, isFirst: true, hasHeir: true }),
    ])
      .split('\n')
      .filter((line) => line.includes('data')),
  ).toEqual([
    '      takes over the data of db.service, which has to end first',
    '      take over the data of old@{1,2}.service, each after the old unit has ended',
    '  old@{1,2}.service: a new unit waits for the data',
    '  db.service: first, and a new unit gets the data',
  ]);
});

test('a plan has a section for each kind of change', () => {
  const options = [option(['1G'], ['2G'])];
  expect(
    text([
      changes('web@', { options, from: 'inactive', to: 'inactive' }),
      changes('web@{1..5}', { options, isRestarted: true, atOnce: 1 }),
      changes('mail', {
        action: 'create',
        placement: { machines: ['m1'], reason: 'least loaded' },
      }),
      changes('api', { isAdopted: true }),
      changes('job', { from: 'loaded', byHand: 'stopped by root' }),
      changes('report', { action: 'keep', byHand: 'stopped by root' }),
      changes('old', { action: 'leave' }),
      changes('idle', { to: 'inactive' }),
      changes('gone@{,1}', { action: 'destroy' }),
    ]),
  ).toBe(`Project shop, revision 2, from 3f9a2c1-dirty "more\\x1b[2J"

New:
  mail.service  (units/mail.service)
      goes to m1: least loaded

Started:
  job.service: loaded -> launched
      a change by hand is lost: stopped by root

Restarted:
  web@{1..5}.service: 1 at a time
      [Service] X=1G -> 2G  (a:2)

Changed without a restart:
  api.service: taken over

Changed by hand, and kept so without --reset:
  report.service: stopped by root

No longer wanted, but left without --prune:
  old.service

Stopped:
  idle.service: launched -> inactive

Destroyed:
  gone@.service, gone@1.service

Plan 8d1f03a: 1 new, 1 started, 5 restarted, 1 changed without a restart, 1 stopped, 2 destroyed`);
});

test('a long plan is grouped, but names what is destroyed or has no machine', () => {
  const all = [
    changes('new{1..1000}', { action: 'create' }),
    changes('vast', { action: 'create', placement: { machines: [], reason: 'no room' } }),
    changes('old{1..40}', { action: 'destroy' }),
    ...expandBraces('{1..50}').map((n) => changes(`u${n}`, { options: [option([], [n])] })),
  ];
  const short = text(all);
  expect(short).toContain(
    'New:\n  vast.service  (units/vast.service)\n      goes nowhere: no room',
  );
  expect(short).toContain('new3.service and 997 more\n');
  expect(short).toContain('… and 35 more units');
  expect(short).toContain('--full shows everything');
  expect(short.match(/old\d+/g)).toHaveLength(40);
  expect(short.split('\n').filter((line) => line.length > 80)).toEqual([]);
  expect(text(all, true).match(/^ {2}\w+\.service/gm)).toHaveLength(1091);
});

const long = 'x'.repeat(500);
const tail = `…${'x'.repeat(20)}`;

test.each([
  ['an added value', ['a', 'c'], ['a', 'b', 'c'], 'b is added  (a:2)'],
  ['a removed value', ['a', 'a'], ['a'], 'a is removed  (a:2)'],
  ['a reset', ['a'], ['a', '', 'b'], '  (a:2)\n  + (empty)\n  + b'],
  ['another order', ['a', 'b'], ['b', 'a'], '  (a:2)\n  - a\n  - b\n  + b\n  + a'],
  ['control characters', ['a'], ['\r\u202e'], 'a -> \\x0d\\u{202e}  (a:2)'],
  ['the end of a long value', [`${long}1`], [`${long}2`], `  (a:2)\n  - ${tail}1\n  + ${tail}2`],
])('an option shows %s', (_, before, after, shown) => {
  const lines = optionChangeLines(option(before, after), { isFull: false, isRestarted: true });
  expect(lines.join('\n')).toBe(`[Service] X=${shown}`);
});

test('a plan says how the only instance is restarted, and why', () => {
  const restarted = { isRestarted: true, atOnce: 1 };
  const lines = text([
    changes('app', { ...restarted, way: { order: 'successor-first', reason: 'it is alone' } }),
    changes('db', { ...restarted, way: { order: 'in-place', reason: 'it must not run twice' } }),
  ]).split('\n');
  expect(lines.filter((line) => line.includes('because'))).toEqual([
    '  app.service: the old copy runs until the new one is up elsewhere, because it is alone',
    '  db.service: in place, because it must not run twice',
  ]);
});

test('the instances of a template share one advice of a check', () => {
  const all = [...changes('web@{1..3}', { lacksCheck: true }), ...changes('db', {})];
  expect(planWarningLines({ changes: all })).toEqual([
    expect.stringMatching(/^note: web@\{1\.\.3\}\.service: with Check=\/up /),
  ]);
});

test('a plan shows skipped jobs, and left instances that get a new file', () => {
  expect(
    text([
      changes('job', { action: 'create', from: null, path: null, skipsRun: true }),
      changes('web@2', { isRestarted: true, isLeft: true }),
    ])
      .split('\n')
      .slice(2),
  ).toEqual([
    'New:',
    '  job.service: not run again',
    '',
    'Restarted:',
    '  web@2.service',
    '',
    'No longer wanted, but left without --prune:',
    '  web@2.service',
    '',
    'Plan 8d1f03a: 1 new, 1 restarted',
  ]);
});

test('the advice of a check has the syntax of a Compose file', () => {
  const all = changes('wiki-web', { lacksCheck: true, path: 'wiki/compose.yaml' });
  expect(planWarningLines({ changes: all })).toEqual([
    expect.stringMatching(/"Check: tcp" in x-muster, .*"Check: none"/),
  ]);
});

test.each([
  ['Container', '/run/credstore/NAME', 'a variable from .env, env_file or the shell'],
  ['Service', '/run/credstore/NAME', 'a variable in the command or health check'],
  ['Container', 'NAME,type=env,target=KEY', 'KEY'],
  ['Container', 'NAME,target=/run/secrets/key,mode=0400', '/run/secrets/key'],
])('a new Compose secret in [%s] %s is described in words', (section, value, what) => {
  const named = (digit: string) => value.replace('NAME', `wiki-db.compose-${digit.repeat(12)}`);
  const linesOf = (after: string) =>
    optionChangeLines(
      { ...option([named('a')], [after]), section },
      { isFull: true, isRestarted: true },
    );
  expect(linesOf(named('b'))).toEqual([`${what} changes; the value is secret  (a:2)`]);
  expect(linesOf(`${named('b')},uid=1`).join()).toContain('uid=1');
});
