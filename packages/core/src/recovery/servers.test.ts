import { seenServer, silentMember } from '../testing/servers.ts';
import { quorumStatusOf, describeQuorum } from './servers.ts';

const members = {
  u: {},
  d: silentMember,
  n: { hasLeader: false },
  U: { isLearner: true },
  D: { ...silentMember, isLearner: true },
};

// A member is up, down, or has no leader. Capitals are learners.
test.each([
  [['u'], '1 server votes, 1 answers, none may fail'],
  [['u', 'U'], '1 server votes, 1 answers, none may fail'],
  [['u', 'u'], '2 servers vote, 2 answer, none may fail'],
  [['u', 'u', 'u', 'D'], '3 servers vote, 3 answer, 1 may fail'],
  [['u', 'u', 'd', 'U'], '3 servers vote, 2 answer, no more may fail'],
  [['u', 'u', 'n'], '3 servers vote, 2 answer, no more may fail'],
  [['u', 'u', 'u', 'd'], '4 servers vote, 3 answer, no more may fail'],
  [['u', 'u', 'u', 'u', 'd'], '5 servers vote, 4 answer, 1 more may fail'],
  [['n', 'n', 'd'], '3 servers vote, 2 answer, but etcd has no leader'],
  [['n', 'd', 'd'], '3 servers vote, 1 answers, etcd has no majority'],
  [['d', 'd', 'd'], '3 servers vote, none answers, etcd is down or out of reach'],
  [['u', 'd', 'd'], '3 servers vote, 1 answers, the others may only be out of reach'],
] as const)('%j: %s', (states, phrase) => {
  const servers = states.map((state, i) => seenServer(i + 1, members[state]));
  expect(describeQuorum(quorumStatusOf({ servers }))).toBe(phrase);
});
