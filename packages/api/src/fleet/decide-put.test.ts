import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import type { StoredUnit } from '@muster/control/units/decide-unit-write';
import type { DesiredState } from '@muster/core/model/unit';
import { hashUnitFile, parseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitOption } from '@muster/core/unit-file/parser';
import { FleetError } from '../http/errors.ts';
import { decideFleetPut, validateFleetPut } from './decide-put.ts';
import { parseFleetPutBody } from './read-body.ts';

const origin = { by: 'somebody' };
const sleep = [{ section: 'Service', name: 'ExecStart', value: '/bin/sleep 3000' }];
const hash = '7dc08eb00f0c705e84a61e030d98e8cc3c994954';
const text = '[Service]\nExecStart=/bin/sleep 3000\n';
const other = [{ section: 'Service', name: 'ExecStart', value: '/bin/true' }];
const twoLines = [{ section: 'Service', name: 'ExecStart', value: '/bin/true\nUser=root' }];

function stored(desiredState: DesiredState, file: string | null = text): StoredUnit {
  const unit = {
    name: 'a.service',
    hash,
    desiredState,
    restarts: 3,
    origin: { by: 'before' },
    createRevision: 5,
    modRevision: 7,
  };
  return { unit, file };
}

/** Sums up the decision: `409 message`, `201 launched same`, or `204 nothing` without a write. */
function outcomeOf(name: string, body: unknown, current: StoredUnit | null): string {
  let decision;
  try {
    decision = decideFleetPut(validateFleetPut(name, parseFleetPutBody(body)), { current, origin });
  } catch (error) {
    if (error instanceof FleetError) return `${error.status} ${error.message}`;
    throw error;
  }
  const { write, status } = decision;
  if (write === null) return `${status} nothing`;
  expect(write).toMatchObject({ name, expect: current?.unit.modRevision ?? 0, set: { origin } });
  return `${status} ${write.set?.desiredState} ${write.set?.hash === hash ? 'same' : 'other'}`;
}

test.each<[string, string, object, StoredUnit | null, string]>([
  ['new, without a state: inactive', 'a.service', { options: sleep }, null, '201 inactive same'],
  [
    'new, with one',
    'a.service',
    { options: sleep, desiredState: 'launched' },
    null,
    '201 launched same',
  ],
  [
    'new, without options',
    'a.service',
    { desiredState: 'launched' },
    null,
    '409 unit does not exist and options field empty',
  ],
  [
    'an empty list is no options',
    'a.service',
    { options: [] },
    null,
    '409 unit does not exist and options field empty',
  ],
  [
    'missing options are reported before an invalid state',
    'a.service',
    { desiredState: 'x' },
    null,
    '409 unit does not exist and options field empty',
  ],
  [
    'invalid options are reported before an invalid state',
    'a.service',
    { options: twoLines, desiredState: 'x' },
    null,
    '400 option "ExecStart" in section "Service" cannot be written to a unit file unchanged',
  ],
  [
    'a new template may not be active',
    't@.service',
    { options: sleep, desiredState: 'loaded' },
    null,
    '400 cannot activate template "t@.service"',
  ],
  [
    'a new template that is not active',
    't@.service',
    { options: sleep },
    null,
    '201 inactive same',
  ],
  [
    'an instance without options is not made from its template',
    't@1.service',
    {},
    null,
    '409 unit does not exist and options field empty',
  ],
  [
    'the rules of [X-Fleet]',
    'a.service',
    {
      options: [
        ...sleep,
        { section: 'X-Fleet', name: 'MachineID', value: 'abcdef01' },
        { section: 'X-Fleet', name: 'Global', value: 'true' },
      ],
    },
    null,
    '400 MachineID cannot be used with Global',
  ],
  ['an invalid name', 'a', {}, null, '400 unit name must contain "."'],
  [
    'a reserved name',
    'dbus.service',
    { options: sleep },
    null,
    '400 dbus.service belongs to D-Bus on every machine',
  ],
  [
    'a different name in the body is reported before an invalid name',
    'a',
    { name: 'b' },
    null,
    '400 name in URL "a" differs from unit name in request body "b"',
  ],
  [
    'the same options again, without a state',
    'a.service',
    { options: sleep },
    stored('launched'),
    '409 must provide DesiredState to update existing unit',
  ],
  [
    'nothing at all',
    'a.service',
    {},
    stored('launched'),
    '409 must provide DesiredState to update existing unit',
  ],
  ['another state', 'a.service', { desiredState: 'loaded' }, stored('launched'), '204 loaded same'],
  [
    'another state, with the options it has',
    'a.service',
    { desiredState: 'loaded', options: sleep },
    stored('launched'),
    '204 loaded same',
  ],
  ['the same state', 'a.service', { desiredState: 'loaded' }, stored('loaded'), '204 nothing'],
  [
    'an invalid state',
    'a.service',
    { desiredState: 'lanched' },
    stored('launched'),
    '400 invalid desiredState "lanched": must be inactive, loaded, launched',
  ],
  [
    'other options, without a state: inactive',
    'a.service',
    { options: other },
    stored('launched'),
    '201 inactive other',
  ],
  [
    'other options, with a state',
    'a.service',
    { options: other, desiredState: 'launched' },
    stored('inactive'),
    '201 launched other',
  ],
  [
    'other options are checked as well',
    'a.service',
    { options: twoLines, desiredState: 'launched' },
    stored('inactive'),
    '400 option "ExecStart" in section "Service" cannot be written to a unit file unchanged',
  ],
  [
    'an existing template may not be activated',
    't@.service',
    { desiredState: 'launched' },
    stored('inactive'),
    '400 cannot activate template "t@.service"',
  ],
  [
    'an existing template may not be activated with other options',
    't@.service',
    { options: other, desiredState: 'launched' },
    stored('inactive'),
    '400 cannot activate template "t@.service"',
  ],
  [
    'content is missing in the store, and the request has none',
    'a.service',
    { desiredState: 'loaded' },
    stored('inactive', null),
    `409 the content of unit "a.service" (${hash}) is missing in etcd: submit it again`,
  ],
  [
    'content that is missing is stored again',
    'a.service',
    { options: sleep, desiredState: 'inactive' },
    stored('inactive', null),
    '204 inactive same',
  ],
  [
    'spaces around a value are removed',
    'a.service',
    { options: [{ section: 'Service', name: 'ExecStart ', value: '  /bin/sleep 3000\t' }] },
    null,
    '201 inactive same',
  ],
])('%s', (_situation, name, body, current, outcome) => {
  const unit = current && { ...current, unit: { ...current.unit, name } };
  expect(outcomeOf(name, body, unit)).toBe(outcome);
});

test.each<[unknown, string]>([
  [[], 'the body must be an object'],
  ['x', 'the body must be an object'],
  [{ name: 1 }, 'name must be a string'],
  [{ desiredState: {} }, 'desiredState must be a string'],
  [{ options: {} }, 'options must be an array'],
  [{ options: [null] }, 'options[0] must be an object'],
  [{ options: [{}, { value: 5 }] }, 'options[1].value must be a string'],
])('the body %j cannot be read: %s', (body, why) => {
  expect(outcomeOf('a.service', body, null)).toBe(`400 unable to decode body: ${why}`);
});

test('absent, null and a key in another case', () => {
  const nothing = { name: '', options: [], desiredState: '' };
  for (const body of [null, {}, { name: null, options: null, extra: [1] }]) {
    expect(parseFleetPutBody(body)).toEqual(nothing);
  }
  const cased = {
    NAME: 'a',
    Options: [{ Section: 's', NAME: 'n', vaLue: 'v' }],
    DESIREDSTATE: 'x',
  };
  expect(parseFleetPutBody(cased)).toEqual({
    name: 'a',
    options: [{ section: 's', name: 'n', value: 'v' }],
    desiredState: 'x',
  });
});

const word = fc.stringMatching(/^[A-Za-z][A-Za-z0-9-]{0,8}$/);
const line = fc.stringMatching(/^([!-[\]-~]([ -[\]-~]{0,20}[!-[\]-~])?)?$/);
const option = fc.record({ section: word, name: word, value: line });

test('property: stored options are read back unchanged, and have the same hash as in fleet', async () => {
  await fc.assert(
    fc.property(fc.array(option, { minLength: 1, maxLength: 12 }), (options) => {
      const put = validateFleetPut('a.target', { name: '', options, desiredState: '' });
      if (put.content === null || put.contentProblem !== null) return;
      const decision = decideFleetPut(put, { current: null, origin });
      const set = decision.write?.set;
      const back = parseUnitFile(set?.file ?? '').options;
      expect(bySection(back)).toEqual(bySection(options));
      expect(set?.hash).toBe(createHash('sha1').update(fleetText(options)).digest('hex'));
      expect(set?.hash).toBe(hashUnitFile({ options: back }));
    }),
  );
});

test('property: no value can inject another option', async () => {
  const wild = fc.record({
    section: fc.oneof(word, fc.string()),
    name: fc.oneof(word, fc.string()),
    value: fc.oneof(
      line,
      fc.string(),
      fc.string({ unit: fc.constantFrom('\\', '\n', '=', 'a', '#', '[', ']', '\r', ' ') }),
    ),
  });
  await fc.assert(
    fc.property(fc.array(wild, { minLength: 1, maxLength: 4 }), (given) => {
      const body = parseFleetPutBody({ options: given });
      const { options } = body;
      const put = validateFleetPut('a.target', body);
      if (put.contentProblem !== null) return;
      const back = parseUnitFile(put.content?.text ?? '').options;
      expect(bySection(back)).toEqual(bySection(options));
    }),
    { numRuns: 2000 },
  );
});

function bySection(options: readonly UnitOption[]): Record<string, string[]> {
  const sections = new Map<string, string[]>();
  for (const { section, name, value } of options) {
    sections.set(section, [...(sections.get(section) ?? []), `${name}=${value}`]);
  }
  return Object.fromEntries(sections);
}

/** Formats a unit file like fleet, with a blank line between the sections. */
function fleetText(options: readonly UnitOption[]): string {
  return Object.entries(bySection(options))
    .map(([section, lines]) => `[${section}]\n${lines.map((each) => `${each}\n`).join('')}`)
    .join('\n');
}

test('in a failed change only another file is forced, although each request has a file', () => {
  const name = 'web@2.service';
  const copy = { unit: 'web@1.service', machine: 'm1', invocationId: null, rolledBack: [] };
  const failure = { ...copy, id: 'r', hash: 'bad', code: 'failed', reason: '' } as const;
  const revisions = { createRevision: 1, modRevision: 1 };
  const record = { ...revisions, lastHealthy: new Map(), requests: [], trials: [], forgiven: [] };
  const changes = new Map([
    ['web@.service', { ...record, name: 'web@.service', failures: [failure] }],
  ]);
  const by = { by: 'me' };
  const unit = {
    ...revisions,
    name,
    hash: 'bad',
    desiredState: 'loaded',
    restarts: 1,
    origin: by,
  } as const;
  const rollingAfter = (hash: string, exists: boolean): unknown => {
    const request = {
      name,
      content: { hash, text: '' },
      contentProblem: null,
      desiredState: 'launched',
    };
    const current = exists ? { unit, file: '' } : null;
    const decision = decideFleetPut(request, { current, changes, origin: by });
    return decision.write?.set?.rolling;
  };
  const held = { id: 'r', isFileOnly: true };
  expect([rollingAfter('bad', true), rollingAfter('bad', false)]).toEqual([held, held]);
  expect(rollingAfter('other', true)).toBeUndefined();
});
