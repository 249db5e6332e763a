import type { Identity } from '@muster/core/model/access';
import { carryRevocations } from './carry-revocations.ts';
import type { RevocationSources } from './carry-revocations.ts';

const origin = { by: 'root@new' };
const holders = [
  { name: 'bob', role: 'admin', generation: 5, hostname: null },
  { name: 's', role: 'server', generation: 1, hostname: 'm1' },
  { name: 'w', role: 'worker', generation: 1, hostname: 'w1' },
] as Identity[];
const bob = [{ name: 'bob', generation: 5 }];
const server = { machine: 's', role: 'server', generation: 1, revocations: bob } as const;
const worker = { ...server, machine: 'w', role: 'worker' } as const;
const carry = (sources: Partial<RevocationSources>) =>
  carryRevocations({ holders, own: undefined, reports: [], requested: [], origin, ...sources });

test.each<[string, Partial<RevocationSources>, string[], string[], boolean]>([
  ['nobody knows', {}, [], [], false],
  ['this machine knows', { own: bob }, ['bob'], [], true],
  ['a server knows', { reports: [server, worker] }, ['bob'], [], true],
  ['only a worker says so', { reports: [worker] }, [], ['bob'], false],
  [
    'only a revoked server says so',
    { own: [{ name: 's', generation: 1 }], reports: [server] },
    ['s'],
    ['bob'],
    true,
  ],
  [
    'the revocation is older than the backup',
    { own: [{ name: 'bob', generation: 4 }] },
    [],
    [],
    true,
  ],
  [
    'the operator names them',
    { requested: ['bob', 'w1'], reports: [worker] },
    ['bob', 'w'],
    [],
    false,
  ],
])('%s', (_, sources, carried, reported, isComplete) => {
  expect(carry(sources).summary).toEqual({ carried, reported, isComplete });
});

test('a new token cannot reuse a generation that was revoked since the backup', () => {
  expect(carry({ own: [{ name: 'w', generation: 3 }] }).revoked).toMatchObject([
    { name: 'w', generation: 3, revoked: origin },
  ]);
});

test('a misspelt name is refused', () => {
  expect(() => carry({ requested: ['bbo'] })).toThrow('--revoke bbo: the backup has no such');
});

test('with new keys, only the operator revokes, so that the machines are expected back', () => {
  const revocations = holders.map(({ name }) => ({ name, generation: 9 }));
  const sources = { own: [{ name: 'w', generation: 1 }], reports: [{ ...server, revocations }] };
  expect(carry({ ...sources, requested: ['bob'], hasNewKeys: true }).summary).toEqual({
    carried: ['bob'],
    reported: [],
    isComplete: true,
  });
});
