import { until } from '../../registry/src/testing/fixture.ts';
import { realClock } from '../../registry/src/store/real-clock.ts';
import { ApiFixture, here } from './testing/fixture.ts';
import type { Answer } from './testing/fixture.ts';

const there = 'b'.repeat(32);
const gone = 'c'.repeat(32);
const set = 'd'.repeat(32);

let fixture: ApiFixture;

async function open(options: Parameters<typeof ApiFixture.open>[0] = {}): Promise<void> {
  fixture = await ApiFixture.open(options);
  const { cluster } = fixture;
  cluster.addMachine(there, '10.0.0.2');
  cluster.addMachine(gone, '10.0.0.3');
  for (const unit of ['a', 'b']) {
    await fixture.request('PUT', `/v1/units/${unit}.service`, {
      body: { file: '[Service]\nExecStart=/bin/true\n', desiredState: 'launched' },
    });
    await cluster.assign(`${unit}.service`, gone);
  }
  await cluster.removeMachine(gone);
  await fixture.request('PATCH', `/v1/machines/${set}/metadata`, { body: { disk: 'ssd' } });
}
afterEach(() => fixture.close());

const body = ({ text }: Answer): unknown => JSON.parse(text);
const get = async (path: string): Promise<unknown> => body(await fixture.request('GET', path));
const release = (machines: unknown): Promise<Answer> =>
  fixture.request('POST', '/v1/brake/release', {
    body: { machines },
    headers: { 'muster-user': 'kim' },
  });
const forget = (machine: string): Promise<Answer> =>
  fixture.request('DELETE', `/v1/machines/${machine}`);

describe('the brake and machines that are absent', () => {
  beforeEach(() => open());

  const absent = { id: gone, units: 2, isHeldBack: false, loss: null };

  test('absent machines with units are shown, and whether the brake holds these back', async () => {
    expect(await get('/v1/brake')).toMatchObject({
      isOn: false,
      reason: null,
      since: null,
      absent: [absent],
    });
    const reason = '3 of 5 machines are down';
    await fixture.cluster.brake({ isOn: true, machines: [gone], reason, at: 7 });
    const held = { ...absent, isHeldBack: true };
    expect(await get('/v1/brake')).toMatchObject({ isOn: true, reason, since: 7, absent: [held] });
    expect(await get('/v1/cluster')).toMatchObject({
      brake: { isOn: true, reason, since: 7 },
      absent: [held],
    });
    expect(await get('/v1/machines')).toMatchObject({
      machines: [{ id: here }, { id: there }],
      absent: [held],
    });
  });

  test('a loss is accepted and shown with the user', async () => {
    await fixture.cluster.brake({ isOn: true, machines: [gone], reason: 'so', at: 7 });
    const answer = await release([gone, there, 'e'.repeat(32)]);
    expect(answer.status).toBe(200);
    expect(body(answer)).toMatchObject({
      machines: [
        { machine: gone, result: 'accepted' },
        { machine: there, result: 'present' },
        { machine: 'e'.repeat(32), result: 'unknown' },
      ],
    });
    const loss = { isForgotten: false, origin: { by: 'kim@box' } };
    expect(await get('/v1/brake')).toMatchObject({
      absent: [{ ...absent, isHeldBack: false, loss }],
    });
    const stored = fixture.cluster.loss(gone);
    expect((await release([gone])).status).toBe(200);
    expect(fixture.cluster.loss(gone)).toBe(stored);
  });

  test('a machine that returns before its loss is stored is not lost', async () => {
    // The machine is present in the store, but not in the snapshot yet.
    fixture.cluster.beforeWrite = async () => fixture.cluster.addMachine(gone, '10.0.0.3');
    expect(body(await release([gone]))).toMatchObject({ machines: [{ result: 'present' }] });
    expect(fixture.cluster.loss(gone)).toBeNull();
  });

  test.each([
    [undefined, 'machines must be'],
    [[], 'machines must name at least one machine'],
    [['x'], 'machines[0] must be 32 lower-case hexadecimal digits'],
  ])('release with machines %j is refused', async (machines, message) => {
    const answer = await release(machines);
    expect(answer.status).toBe(400);
    expect(answer.text).toContain(message);
  });
});

describe('forgetting a machine', () => {
  test('is complete when the leader has removed the records', async () => {
    await open();
    const response = forget(gone);
    await until('the loss', () => fixture.cluster.loss(gone));
    await fixture.cluster.endLoss(gone);
    const answer = await response;
    expect([answer.status, body(answer)]).toEqual([
      200,
      { machine: gone, result: 'forgotten', units: ['a.service', 'b.service'] },
    ]);
    const again = await forget(gone);
    expect([again.status, body(again)]).toEqual([
      200,
      { machine: gone, result: 'unknown', units: [] },
    ]);
  });

  test('is refused while the machine is present or away', async () => {
    await open();
    for (const [awaySince, why] of [
      [null, 'it is present'],
      [5, 'its musterd was stopped'],
    ] as const) {
      fixture.cluster.addMachine(there, '10.0.0.2', { awaySince });
      const answer = await forget(there);
      expect(answer.status).toBe(409);
      expect(body(answer)).toMatchObject({
        error: { code: 'machine-present', message: expect.stringContaining(why) },
      });
      expect(fixture.cluster.loss(there)).toBeNull();
    }
  });

  test('is refused when the machine returns before it is forgotten', async () => {
    await open();
    const response = forget(gone);
    await until('the loss', () => fixture.cluster.loss(gone));
    fixture.cluster.addMachine(gone, '10.0.0.3');
    await fixture.cluster.endLoss(gone);
    expect((await response).status).toBe(409);
  });

  test('is pending while there is no leader', async () => {
    // Every wait takes only 50 ms.
    const clock = realClock();
    const fastClock = {
      ...clock,
      sleep: (_: number, signal: AbortSignal) => clock.sleep(50, signal),
    };
    await open({ clock: fastClock });
    const answer = await forget(gone);
    expect([answer.status, body(answer)]).toMatchObject([202, { result: 'pending' }]);
    expect(fixture.cluster.loss(gone)).toContain('"isForgotten":true');
  });

  test('also removes mere metadata, and refuses an invalid id', async () => {
    await open();
    const response = forget(set);
    await until('the loss', () => fixture.cluster.loss(set));
    await fixture.cluster.endLoss(set);
    expect(body(await response)).toMatchObject({ result: 'forgotten', units: [] });
    expect((await forget('xyz')).status).toBe(400);
  });
});
