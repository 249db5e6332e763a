import type { EncryptionSettings, TunnelPeer, TunnelReport } from '@muster/core/model/encryption';
import type { Machine } from '@muster/core/model/machine';
import { recordVersion } from '@muster/core/model/releases';
import { newPeerClaims, planEncryption, resumeAfterRestore } from './plan-encryption.ts';
import type { EncryptionFacts } from './plan-encryption.ts';

const peer = (n: number): TunnelPeer => ({
  machine: `m${n}`,
  address: `192.0.2.${n}`,
  publicKey: Buffer.alloc(32, n).toString('base64'),
  since: 1,
});

function machine(n: number, report: Partial<TunnelReport> = {}): [string, Machine] {
  const { machine: id, address, publicKey } = peer(n);
  const tunnel: TunnelReport = {
    revision: 20,
    publicKey,
    hasProbed: true,
    unreachable: [],
    ...report,
  };
  const capacity = { cpus: 1, memoryBytes: 1 };
  const rest = { bootId: '', apiUrl: null, metadata: {}, version: '', awaySince: null };
  return [
    id,
    { id, hostname: id, address, tunnel, capacity, recordVersion, modRevision: 1, ...rest },
  ];
}

/** @param second - the report of m2, or null if that machine is absent */
function facts(
  settings: Partial<EncryptionSettings>,
  second: Partial<TunnelReport> | null = {},
): EncryptionFacts {
  const stored = { chosenAt: 10, modRevision: 20, origin: { by: 'kim' } };
  return {
    encryption: { isOn: true, stage: 'accept', peers: [peer(1), peer(2)], ...stored, ...settings },
    machines: new Map([machine(1), ...(second === null ? [] : [machine(2, second)])]),
    verified: [],
    hasLeft: () => false,
    isOverdue: false,
  };
}

test.each([
  [true, 'accept', 'send'],
  [true, 'send', 'require'],
  [false, 'send', 'accept'],
  [false, 'accept', 'off'],
] as const)('with isOn=%s, %s leads to %s when all machines have followed', (isOn, stage, next) => {
  expect(planEncryption(facts({ isOn, stage }, { revision: 19 }))).toBeNull();
  expect(planEncryption(facts({ isOn, stage }))?.stage).toBe(next);
});

test('off waits for no absent machine, and not forever for a hanging one', () => {
  const leaving = { isOn: false, stage: 'send' } as const;
  expect(planEncryption(facts(leaving, null))?.stage).toBe('accept');
  expect(planEncryption({ ...facts(leaving, { revision: 1 }), isOverdue: true })?.stage).toBe(
    'accept',
  );
});

test.each([
  [{ unreachable: ['m1'] }, false, 'm2 cannot reach m1 through the tunnel: open UDP port 7453'],
  [{ problem: 'wg is missing', hasProbed: undefined }, false, 'm2: wg is missing'],
  [{ hasProbed: undefined }, true, 'm2 has not reached all'],
  [{ revision: 19 }, true, 'm2: its musterd does not react'],
  [{ publicKey: peer(9).publicKey }, true, 'm2 is not admitted'],
  [null, true, 'the machine at 192.0.2.2 is down'],
])('the report %j ends in a refusal', (report, isOverdue, reason) => {
  expect(planEncryption(facts({}, report)) === null).toBe(isOverdue);
  expect(planEncryption({ ...facts({}, report), isOverdue })).toMatchObject({
    isOn: false,
    stage: 'off',
    refusal: [expect.stringContaining(reason)],
  });
});

test('a failure after the probes never brings clear text back', () => {
  const failing = facts({ stage: 'send' }, { problem: 'wg is missing', unreachable: ['m1'] });
  expect(planEncryption({ ...failing, isOverdue: true })).toMatchObject({
    isOn: true,
    stage: 'require',
  });
});

test('an absent peer stays until it has left, or another machine answers at its address', () => {
  const absent = facts({ stage: 'require' }, null);
  expect(planEncryption(absent)).toBeNull();
  expect(planEncryption({ ...absent, hasLeft: (id) => id === 'm2' })?.peers).toEqual([peer(1)]);
  const successor = { ...peer(3), address: peer(2).address };
  expect(planEncryption({ ...absent, verified: [successor] })?.peers).toEqual([peer(1), successor]);
});

test("a new key replaces the old one, unless it is malformed or another machine's", () => {
  const plan = (publicKey: string) => {
    const given = facts({ stage: 'require' }, { publicKey });
    return planEncryption({ ...given, verified: newPeerClaims(given) });
  };
  const { publicKey } = peer(9);
  expect(plan(publicKey)?.peers).toEqual([peer(1), { ...peer(2), publicKey }]);
  expect(plan(peer(1).publicKey)).toBeNull();
  expect(plan(`${publicKey}\n`)).toBeNull();
});

test('after a restore, a machine that encrypts outranks the backup, but not a later choice', () => {
  const restore = { firstRevision: 100, at: 0 };
  const off = (chosenAt: number) =>
    facts({ isOn: false, stage: 'off', chosenAt }, { encryptsSince: 50 });
  const resumed = { isOn: true, stage: 'require', chosenAt: 50 };
  expect(resumeAfterRestore({ ...off(10), restore })).toMatchObject(resumed);
  expect(resumeAfterRestore({ ...off(10), encryption: null, restore })).toMatchObject(resumed);
  expect(resumeAfterRestore({ ...off(101), restore })).toBeNull();
  expect(resumeAfterRestore({ ...off(10), restore: null })).toBeNull();
});
