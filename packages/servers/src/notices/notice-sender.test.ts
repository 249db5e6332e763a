import type { Identity } from '@muster/core/model/access';
import type { RestoreNoticeOutcome } from '@muster/core/recovery/notice';
import { VirtualClock } from '../../../core/src/testing/virtual-clock.ts';
import { answerOf, noticeNumber } from '../testing/machine-answers.ts';
import type { VerifiedEtcdReport } from './ask-machines.ts';
import { lastKnownAddresses } from './known-machines.ts';
import { RestoreNoticeSender } from './notice-sender.ts';

const notice = noticeNumber(1);
const holderOf = (name: string, changes: Partial<Identity> = {}): Identity => ({
  name,
  role: 'worker',
  generation: 1,
  keyHash: '',
  hostname: name,
  address: null,
  expiresAt: 0,
  origin: { by: 'test' },
  token: null,
  modRevision: 1,
  ...changes,
});
const revoked = { revoked: { by: 'test' } };
const holders = new Map([holderOf('w'), holderOf('out', revoked)].map((h) => [h.name, h]));

let clock: VirtualClock;
let sender: RestoreNoticeSender;
let answers: Map<string, VerifiedEtcdReport>;
let outcome: RestoreNoticeOutcome;

beforeEach(() => {
  clock = new VirtualClock();
  sender = new RestoreNoticeSender(clock);
  answers = new Map();
  outcome = 'follow';
});

async function round(absent: readonly string[] | null) {
  const [asked, sent]: [string[], string[]] = [[], []];
  await clock.advance(10_000);
  const isUrgent = await sender.run(
    { notice, absent, back: new Set(notice.servers), holders },
    {
      ask: async (address) => (asked.push(address), answers.get(address) ?? null),
      send: async (address) => (sent.push(address), outcome),
    },
  );
  return { asked, sent, isUrgent };
}

test('a machine gets the notice until it has it, and soon again while it is unsure', async () => {
  answers.set('a', answerOf());
  outcome = 'unsure';
  expect(await round(['a', 'b'])).toEqual({ asked: ['a', 'b'], sent: ['a'], isUrgent: true });
  answers.set('a', answerOf({ notice, restore: notice.restore, servers: notice.servers }));
  expect(await round(['a', 'b'])).toEqual({ asked: ['a', 'b'], sent: [], isUrgent: false });
  expect(sender.unrestoredMachines()).toEqual([]);
});

test('a server gets the notice again until it has stepped down or uses the new address', async () => {
  const server = { role: 'server', notice, servers: ['10.0.0.1'] } as const;
  answers.set('stepped-down', answerOf(server));
  answers.set('learner', answerOf({ ...server, restore: notice.restore }));
  expect((await round(['stepped-down', 'learner'])).sent).toEqual(['learner']);
});

test('a machine for which this server is revoked belongs to another copy of the cluster', async () => {
  const withheld = { cluster: null, revision: 0, servers: [] };
  answers.set('a', answerOf(withheld));
  answers.set('revoked', answerOf({ ...withheld, machine: 'out' }));
  answers.set('just-joined', answerOf({ ...withheld, servers: notice.servers }));
  await round([...answers.keys()]);
  expect(sender.unrestoredMachines()).toEqual([{ reason: 'two-clusters', address: 'a' }]);
});

test('silent machines take turns, and those that answer do not wait for them', async () => {
  const silent = Array.from({ length: 1000 }, (_, index) => `silent-${index}`);
  answers.set('a', answerOf());
  expect((await round([...silent, 'a'])).asked).toHaveLength(1001);
  const all = new Set<string>();
  for (let turn = 0; turn < 8; turn += 1) {
    const { asked } = await round([...silent, 'a']);
    expect([asked.length, asked[0]]).toEqual([129, 'a']);
    for (const address of asked) all.add(address);
  }
  expect(all.size).toBe(1001);
});

test.each([
  ['two-clusters', answerOf({ isStoreWorking: true })],
  ['two-clusters', answerOf({ isStoreWorking: true, machine: 'out', role: 'server' })],
  ['ahead', answerOf({ revision: 1000 })],
  ['unknown', answerOf({ machine: 'new' })],
  ['unknown', answerOf({ generation: 2, restore: notice.restore })],
  [undefined, answerOf({ isStoreWorking: true, machine: 'out' })],
  [undefined, answerOf({ revision: 1010, restore: notice.restore })],
])('a machine unrestored machines for the reason %s', async (reason, answer) => {
  answers.set('a', answer);
  await round(['a']);
  expect(sender.unrestoredMachines()[0]?.reason).toBe(reason);
});

test('a finding outlasts one lost call, and ends with silence or another answer', async () => {
  for (const address of ['a', 'b']) answers.set(address, answerOf({ isStoreWorking: true }));
  await round(['a', 'b']);
  answers.delete('a');
  answers.set('b', answerOf());
  await round(['a', 'b']);
  expect(sender.unrestoredMachines()).toEqual([{ reason: 'two-clusters', address: 'a' }]);
  await round(['a', 'b']);
  await round(['a', 'b']);
  expect(sender.unrestoredMachines()).toEqual([]);
});

test('the answers lead to another restore, and to machines that are newer than the backup', async () => {
  const machines = [
    { id: 'w', address: 'back' },
    { id: 'new', address: 'newer' },
    { id: 'out', address: 'again' },
  ];
  answers.set('a', answerOf({ notice: noticeNumber(2), machines }));
  expect((await round(['a'])).isUrgent).toBe(true);
  expect((await round(['a'])).asked).toEqual(['a', '10.0.9.2', 'newer', 'again']);
});

test('a server that does not lead only looks, and forgets an address that stays silent', async () => {
  sender.hint(['a']);
  answers.set('a', answerOf({ isStoreWorking: true }));
  expect(await round(null)).toMatchObject({ asked: ['a'], sent: [] });
  answers.clear();
  await clock.advance(3_600_000);
  expect((await round(null)).asked).toEqual([]);
});

test('an absent worker keeps its last address, and a revoked one has none', () => {
  const server = holderOf('z', { role: 'server', address: '10.0.0.1' });
  const all = [holderOf('absent'), holderOf('moved'), holderOf('out', revoked), server];
  const before = all.map(({ name: id }) => ({ id, address: '10.0.0.7' }));
  expect(
    lastKnownAddresses(all, [{ id: 'moved', apiUrl: 'https://[fd00::2]:7450' }], before),
  ).toEqual([
    { id: 'z', address: '10.0.0.1' },
    { id: 'absent', address: '10.0.0.7' },
    { id: 'moved', address: 'fd00::2' },
  ]);
});
