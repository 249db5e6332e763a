import { createClock } from '@muster/host/runtime/clock';
import { EtcdAdmissionKeeper } from './etcd-admission.ts';

function machine(changes: Partial<typeof usual> = {}) {
  const state = { ...usual, ...changes };
  const [onDenied, onLockout] = [jest.fn(), jest.fn()];
  let [now, requests] = [0, 0];
  const keeper = new EtcdAdmissionKeeper({
    request: async (server) => {
      if (server === 'a') requests += 1;
      if (state.silent.includes(server)) throw new Error('no answer');
      return { isMember: !state.denying.includes(server), address: state.nat ?? state.address };
    },
    servers: () => ['a', 'b'],
    ownAddresses: () => [state.address],
    isPortClosed: () => state.isPortClosed,
    isCutOff: () => state.isCutOff,
    onDenied,
    onLockout,
    clock: { ...createClock(), monotonic: () => now },
    log: { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() },
  });
  async function requestsIn(seconds: number): Promise<number> {
    requests = 0;
    for (const end = now + seconds * 1000; now < end; now += 1000) await keeper.check();
    return requests;
  }
  return { state, onDenied, onLockout, requestsIn };
}

const usual = {
  address: '192.0.2.2',
  nat: null as string | null,
  isPortClosed: true,
  isCutOff: false,
  silent: '',
  denying: '',
};

test('nobody is asked while the port is open and etcd answers', async () => {
  expect(await machine({ isPortClosed: false }).requestsIn(600)).toBe(0);
});

test('a machine asks once for each address, and not during an election of etcd', async () => {
  const { state, requestsIn } = machine();
  expect(await requestsIn(600)).toBe(1);
  state.isCutOff = true;
  expect(await requestsIn(5)).toBe(0);
  [state.isCutOff, state.address] = [false, '192.0.2.3'];
  expect(await requestsIn(1)).toBe(1);
});

test('a machine behind NAT asks each minute, and at once when it loses etcd', async () => {
  const { state, requestsIn } = machine({ nat: '198.51.100.7' });
  expect(await requestsIn(121)).toBe(3);
  state.isCutOff = true;
  expect(await requestsIn(3)).toBe(1);
});

test('a machine that no server lets in keeps asking, and says why until etcd answers', async () => {
  const { state, requestsIn, onLockout, onDenied } = machine({ isCutOff: true, silent: 'ab' });
  expect(await requestsIn(5)).toBe(5);
  expect(onLockout).not.toHaveBeenCalled();
  await requestsIn(10);
  expect(onLockout.mock.calls).toEqual([[expect.stringMatching(/7451.*7450.*no answer/)]]);
  state.isCutOff = false;
  await requestsIn(1);
  expect(onLockout).toHaveBeenLastCalledWith(null);
  expect(onDenied).not.toHaveBeenCalled();
});

test.each([
  [{ denying: 'ab' }, 1],
  [{ denying: 'a', silent: 'b' }, 1],
  [{ denying: 'ab', isPortClosed: false }, 1],
  [{ denying: 'a' }, 0],
])('with %j, a machine without etcd hears of its revocation %i times', async (changes, times) => {
  const { requestsIn, onDenied } = machine({ isCutOff: true, ...changes });
  await requestsIn(1);
  expect(onDenied).toHaveBeenCalledTimes(times);
});
