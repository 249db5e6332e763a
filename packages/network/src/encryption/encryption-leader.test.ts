import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { EncryptionSettings } from '@muster/core/model/encryption';
import { recordVersion } from '@muster/core/model/releases';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { leadEncryption } from './encryption-leader.ts';

const peers = [1, 2].map((n) => ({
  machine: `m${n}`,
  address: `192.0.2.${n}`,
  publicKey: Buffer.alloc(32, n).toString('base64'),
  since: 1,
}));
const encryption: EncryptionSettings = {
  isOn: true,
  stage: 'accept',
  peers,
  chosenAt: 10,
  origin: { by: 'kim' },
  modRevision: 20,
};
const probes = {
  fail: { hasProbed: true, unreachable: ['m1'] },
  run: { unreachable: [] },
  pass: { hasProbed: true, unreachable: [] },
};
let stop: () => Promise<void>;
afterEach(() => stop());

/** Starts a leader in the stage `accept`, while the probes of m2 fail. */
function startLeader() {
  const clock = new VirtualClock();
  const state = { probes: probes.fail as object, written: [] as EncryptionSettings[] };
  const machines = () =>
    peers.map(({ machine: id, address, publicKey }) => {
      const tunnel = { revision: 20, publicKey, ...(id === 'm2' ? state.probes : probes.pass) };
      return [id, { id, hostname: id, address, tunnel, recordVersion, awaySince: null }] as const;
    });
  const view = {
    snapshot: () => ({ encryption, restore: null, machines: new Map(machines()) }),
    onChange: () => () => undefined,
  };
  const writeEncryption = async (next: EncryptionSettings) => {
    state.written.push(next);
    return { type: 'written' };
  };
  const context = {
    clock,
    config: { membership: {} },
    log: { child: () => ({ info: jest.fn(), warn: jest.fn() }) },
    registry: {
      access: { follow: async () => ({ holders: () => new Map() }) },
      units: { policy: { writeEncryption } },
    },
  };

  const leadership = new AbortController();
  const ended = leadEncryption(
    context as unknown as Parameters<typeof leadEncryption>[0],
    view as unknown as ClusterView,
    leadership.signal,
  );
  stop = () => {
    leadership.abort();
    return ended;
  };
  return { clock, state };
}

test('a refusal is written only after it has lasted for 8 s', async () => {
  const { clock, state } = startLeader();
  await clock.advance(7_900);
  expect(state.written).toEqual([]);

  await clock.advance(3_000);
  expect(state.written).toMatchObject([
    { stage: 'off', refusal: [expect.stringContaining('m2 cannot reach m1')] },
  ]);
});

test('the delay begins again after a pass without a refusal', async () => {
  const { clock, state } = startLeader();
  await clock.advance(4_000);
  state.probes = probes.run;
  await clock.advance(4_000);
  state.probes = probes.fail;
  await clock.advance(7_900);
  expect(state.written).toEqual([]);

  await clock.advance(4_000);
  expect(state.written[0]).toMatchObject({ stage: 'off' });
});

test('probes that pass during the delay lead to the next stage', async () => {
  const { clock, state } = startLeader();
  await clock.advance(1_000);
  state.probes = probes.pass;
  await clock.advance(3_000);
  expect(state.written).toMatchObject([{ isOn: true, stage: 'send' }]);
});
