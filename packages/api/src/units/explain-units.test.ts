import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { ApiFixture, here } from '../testing/fixture.ts';
import type { Answer } from '../testing/fixture.ts';

const there = 'b'.repeat(32);
const simple = '[Service]\nExecStart=/bin/true\n';
const inMars = `${simple}[X-Fleet]\nMachineMetadata=region=mars\n`;

let fixture: ApiFixture;
let client: ApiClient;

beforeEach(async () => {
  fixture = await ApiFixture.open();
  fixture.cluster.addMachine(there, '10.0.0.2');
  client = createApiClient({ endpoint: `unix:${fixture.socketPath}` });
});
afterEach(() => fixture.close());

const body = ({ text }: Answer): unknown => JSON.parse(text);
const get = async (path: string): Promise<unknown> => body(await fixture.request('GET', path));
const launch = async (name: string, file: string): Promise<number> => {
  const { revision } = await client.writeUnits([{ name, file, desiredState: 'launched' }]);
  return revision;
};

describe('GET /v1/units/NAME/explanation', () => {
  test('says for each machine why it cannot take the unit', async () => {
    const revision = await launch('far.service', inMars);
    const explanation = await get(`/v1/units/far.service/explanation?afterRevision=${revision}`);
    expect(explanation).toEqual({
      revision,
      unit: 'far.service',
      status: 'pending',
      reason: 'no machine can take it',
      notes: [],
      machines: [
        {
          machine: here,
          verdict: 'refuses',
          reason: 'MachineMetadata wants region=mars, the machine has region=eu',
        },
        {
          machine: there,
          verdict: 'refuses',
          reason: 'MachineMetadata wants region=mars, the machine has no region',
        },
      ],
    });
    expect(await client.explain('far.service')).toEqual(explanation);
  });

  test('says why a unit is where it is', async () => {
    await launch('a.service', simple);
    const { modRevision } = await fixture.cluster.assign('a.service', there);
    const explanation = await get(`/v1/units/a.service/explanation?afterRevision=${modRevision}`);
    expect(explanation).toMatchObject({
      status: 'placed',
      reason: `it is on ${there}: test`,
      machines: [
        { machine: here, verdict: 'able' },
        { machine: there, verdict: 'holds', reason: 'test' },
      ],
    });
  });

  test.each([
    ['wbe.service', 404, '; the nearest name is \\"web.service\\"'],
    ['WEB.service', 404, '; the nearest name is \\"web.service\\"'],
    ['completely-other.service', 404, 'does not exist"'],
    ['no-type', 400, 'unit name'],
  ])('%s: %i, with a suggestion', async (name, status, text) => {
    const revision = await launch('web.service', simple);
    const path = `/v1/units/${name}/explanation?afterRevision=${revision}`;
    const answer = await fixture.request('GET', path);
    expect({ status: answer.status, text: answer.text }).toEqual({
      status,
      text: expect.stringContaining(text),
    });
  });
});

test('GET /v1/states has the units without a machine, each with a short reason', async () => {
  await launch('a.service', simple);
  await fixture.cluster.assign('a.service', here);
  const revision = await launch('far.service', inMars);
  expect(await get(`/v1/states?afterRevision=${revision}`)).toEqual({
    revision,
    states: [],
    pending: [
      {
        code: 'refused',
        unit: 'far.service',
        machine: null,
        reason:
          'no machine can take it: 1 machine: MachineMetadata wants region=mars, the machine has no region; 1 more for other reasons',
      },
    ],
  });
});

describe('POST /v1/plan', () => {
  const plan = (...units: object[]): Promise<Answer> =>
    fixture.request('POST', '/v1/plan', { body: { units } });
  const wanted = { desiredState: 'launched', file: simple };

  test('says on which machines units would be placed, and writes nothing', async () => {
    const before = fixture.cluster.store.revision;
    const answer = await plan(
      { name: 'a.service', ...wanted },
      { name: 'b.service', ...wanted },
      { name: 'far.service', ...wanted, file: inMars },
    );
    expect(answer.status).toBe(200);
    expect(body(answer)).toMatchObject({
      units: [
        {
          name: 'a.service',
          result: 'created',
          explanation: { status: 'placed', machines: [{ machine: here, verdict: 'takes' }] },
        },
        {
          name: 'b.service',
          result: 'created',
          explanation: { status: 'placed', machines: [{ machine: there, verdict: 'takes' }] },
        },
        {
          name: 'far.service',
          result: 'created',
          explanation: {
            status: 'pending',
            machines: [{ machine: here }, { machine: there }],
          },
        },
      ],
      others: [],
    });
    expect(fixture.cluster.store.revision).toBe(before);
    expect(await fixture.cluster.unitNames()).toEqual([]);
  });

  test('uses stored data: an instance takes the stored template', async () => {
    await client.writeUnits([{ name: 'far@.service', file: inMars }]);
    const planned = await client.planUnits({
      units: [{ name: 'far@1.service', desiredState: 'launched' }],
    });
    expect(planned.units).toMatchObject([
      { name: 'far@1.service', result: 'created', explanation: { status: 'pending' } },
    ]);
  });

  test('says that nothing would change for existing units', async () => {
    await launch('a.service', simple);
    await fixture.cluster.assign('a.service', there);
    const planned = await client.planUnits({
      units: [{ name: 'a.service', desiredState: 'launched' }],
    });
    expect(planned.units).toMatchObject([
      {
        result: 'unchanged',
        explanation: { status: 'placed', machines: [{ machine: there, verdict: 'holds' }] },
      },
    ]);
  });

  test('takes into account what would be destroyed', async () => {
    const alone = `${simple}[X-Fleet]\nConflicts=a@*\nMachineMetadata=region=eu\n`;
    await launch('a@1.service', alone);
    await fixture.cluster.assign('a@1.service', here);
    const units = [{ name: 'a@2.service', file: alone, desiredState: 'launched' as const }];
    const statusOf = async (destroy: readonly string[]): Promise<unknown> =>
      (await client.planUnits({ units, destroy })).units[0]?.explanation.status;
    expect(await statusOf([])).toBe('pending');
    expect(await statusOf(['a@1.service'])).toBe('placed');
    const both = await fixture.request('POST', '/v1/plan', {
      body: { units, destroy: ['a@2.service'] },
    });
    expect(both).toMatchObject({ status: 400, text: expect.stringContaining('a@2.service') });
  });

  test.each<[string, object, number, string]>([
    ['no such unit', { name: 'b.service', desiredState: 'launched' }, 404, 'not-found'],
    ['other content', { name: 'a.service', file: inMars }, 409, 'other-content'],
    ['no unit file', { name: 'b.service', file: 'nonsense' }, 400, 'unit-file-syntax'],
    [
      'options that exclude each other',
      { name: 'b.service', file: `${simple}[X-Fleet]\nGlobal=true\nReplaces=a.service\n` },
      400,
      'unit-file',
    ],
    ['an unknown field', { name: 'b.service', files: simple }, 400, 'invalid-input'],
  ])('is refused as the write would be: %s', async (_, request, status, code) => {
    await launch('a.service', simple);
    const answer = await plan({ name: 'ok.service', ...wanted }, request);
    expect({ status: answer.status, ...(body(answer) as object) }).toMatchObject({
      status,
      error: { code },
    });
  });
});
