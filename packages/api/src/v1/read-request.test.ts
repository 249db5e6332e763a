import * as fc from 'fast-check';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { schedulerPolicyPatch } from '@muster/protocol/schemas/policy-schemas';
import { rebalanceRequest } from '@muster/protocol/schemas/requests';
import { validateBody } from './check-body.ts';
import {
  readDestroyRequest,
  readJournalQuery,
  parseMachineIdsBody,
  readMetadataPatch,
  readPlanRequest,
  readUnitsRequest,
  readWaitRequest,
} from './read-request.ts';

const readPolicyRequest = (body: unknown) => validateBody(schedulerPolicyPatch, body);
const readRebalanceRequest = (body: unknown) => validateBody(rebalanceRequest, body);

const machine = 'a'.repeat(32);

type Read = (body: unknown) => unknown;
const readQuery: Read = (query) => readJournalQuery(new URLSearchParams(String(query)));

test.each<[string, Read, unknown, string]>([
  ['no object', readUnitsRequest, [], 'body must be an object'],
  ['a missing field', readUnitsRequest, {}, 'units must be an array'],
  [
    'a misspelt field',
    readUnitsRequest,
    { unit: [] },
    'body has the unknown key "unit"; known are units, bringsFiles, hasAccessRules',
  ],
  [
    'a key in a part',
    readUnitsRequest,
    { units: [{ name: 'a.service', restart: { machine } }] },
    'units[0].restart has the unknown key "machine"; known are machines',
  ],
  [
    'no machine',
    readUnitsRequest,
    { units: [{ name: 'a.service', restart: { machines: [] } }] },
    'units[0].restart.machines must name at least one machine',
  ],
  [
    'no machine id',
    parseMachineIdsBody,
    { machines: [machine, 'x'] },
    'machines[1] must be 32 lower-case hexadecimal digits',
  ],
  [
    'very many names',
    readDestroyRequest,
    { names: Array.from({ length: 100_001 }, () => '') },
    'names has more than 100000 items',
  ],
  [
    'no number of moves',
    readRebalanceRequest,
    { limit: 0 },
    'limit must be a whole number, 1 or more',
  ],
  ['an empty patch', readMetadataPatch, {}, 'body must name at least one metadata key'],
  [
    'a key of metadata',
    readMetadataPatch,
    { 'a b': 'c' },
    'metadata key "a b" must be 1 to 128 of A-Z a-z 0-9 _ . -',
  ],
  [
    'a value of metadata',
    readMetadataPatch,
    { '0': 'a\nb' },
    '0 must be a string of 1 to 1024 printable characters, or null to remove it',
  ],
  ['a number of lines', readQuery, 'lines=-1', 'lines must be a number or "all", not "-1"'],
  ['a word', readQuery, 'follow=yes', 'follow must be true or false, not "yes"'],
])('%s is refused with the path and the remedy', (_, read, body, sentence) => {
  expect(() => read(body)).toThrow(new InvalidInputError(sentence));
});

const name = fc.constantFrom('a.service', 'b@1.service', 'c.target');
const names = fc.uniqueArray(name);
const machines = fc.array(fc.constantFrom(machine, 'b'.repeat(32)), { minLength: 1, maxLength: 3 });
const units = fc.uniqueArray(
  fc.record(
    {
      name,
      file: fc.string(),
      desiredState: fc.constant('launched'),
      restart: fc.oneof(fc.boolean(), fc.record({ machines })),
      replace: fc.boolean(),
    },
    { requiredKeys: ['name'] },
  ),
  { selector: (unit) => unit.name },
);
const wait = fc.record(
  { units: names, until: fc.constant('launched'), machines, timeoutMs: fc.option(fc.nat()) },
  { requiredKeys: ['units', 'until'] },
);
const bodies: fc.Arbitrary<readonly [Read, object]> = fc.oneof(
  units.map((list) => [readUnitsRequest, { units: list }] as const),
  units.map((list) => [readPlanRequest, { units: list, destroy: ['d.service'] }] as const),
  names.map((list) => [readDestroyRequest, { names: list }] as const),
  wait.map((body) => [readWaitRequest, body] as const),
  fc.constant([readPolicyRequest, { placement: 'pack', rebalance: 'auto' }] as const),
  fc.record({ limit: fc.constant(1), atOnce: fc.constant(2) }).map((body) => {
    return [readRebalanceRequest, body] as const;
  }),
);

/** Replaces one part of a body, and says where, as messages do. */
function breakAt(body: object, choices: readonly number[]): readonly [object, string] {
  const copy: object = structuredClone(body);
  let parent: object = copy;
  let path = '';
  for (const choice of choices) {
    const keys = Object.keys(parent);
    const key = keys[choice % keys.length];
    if (key === undefined) break;
    path += Array.isArray(parent) ? `[${key}]` : `${path === '' ? '' : '.'}${key}`;
    const child: unknown = Reflect.get(parent, key);
    if (typeof child !== 'object' || child === null || Object.keys(child).length === 0) {
      Reflect.set(parent, key, { odd: true });
      return [copy, path];
    }
    parent = child;
  }
  Reflect.set(parent, Array.isArray(parent) ? '0' : 'odd', { odd: true });
  return [copy, Array.isArray(parent) ? `${path}[0]` : path === '' ? 'body' : path];
}

test('a body with one fault is refused with the path of the fault', async () => {
  const choices = fc.array(fc.nat(10), { maxLength: 5 });
  await fc.assert(
    fc.property(bodies, choices, ([read, body], where) => {
      read(body);
      const [broken, path] = breakAt(body, where);
      expect(() => read(broken)).toThrow(
        new RegExp(`^${path.replace(/[[\]]/g, '\\$&')} (?:must|has)`),
      );
    }),
    { seed: 1, numRuns: 2000 },
  );
});
