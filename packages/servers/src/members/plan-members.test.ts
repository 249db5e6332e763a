import type { Server } from '@muster/registry/members/roster';
import { serviceUrl } from '../../../host/src/config/membership.ts';
import {
  etcdEndpointAddresses,
  planMemberChange,
  resetStaleServerReadiness,
} from './plan-members.ts';
import type { ObservedMember } from './plan-members.ts';

/**
 * Carries out the plans for servers 1, 2, … until there is nothing to do, and returns the changes.
 * @param words - for each server: `voter`, `learner`, `ready` or `new`, and marks after a dash
 */
function changesFor(words: string): string {
  const specs = words
    .split(' ')
    .map((word, i) => ({ id: `${i + 1}`, has: (text: string) => word.includes(text) }));
  const peerUrlOf = (id: string): string => serviceUrl(`10.0.0.${id}`, 'peers');
  const departures = new Map(
    specs.filter(({ has }) => has('leaving')).map(({ id }) => [id, 'remove' as const]),
  );
  let servers: readonly Server[] = specs
    .filter(({ has }) => !has('unlisted'))
    .map(({ id, has }) => ({
      machine: id,
      hostname: id,
      address: `10.0.0.${id}`,
      isReady: !has('new'),
      isEndpoint: has('voter'),
      lostMember: has('wiped') ? id : null,
    }));
  let members: ObservedMember[] = specs
    .filter(({ has }) => has('voter') || has('learner'))
    .map(({ id, has }) => ({
      id,
      peerUrl: peerUrlOf(id),
      clientUrl: has('overdue') ? null : 'url',
      isLearner: has('learner'),
      answers: !['silent', 'wiped', 'overdue'].some(has),
      goesDown: has('rebooting'),
      isOverdue: has('overdue'),
    }));
  const changes: string[] = [];
  for (let i = 0; i < 50; i += 1) {
    const step = planMemberChange({ servers, departures }, members);
    if (step.type === 'publish') {
      servers = step.servers;
      continue;
    }
    const endpoints = etcdEndpointAddresses(servers).map((address) => address.at(-1));
    if (!('peerUrl' in step))
      return [...changes, `${step.type} with ${endpoints.join('')}`].join(', ');
    const { peerUrl } = step;
    const number = new URL(peerUrl).hostname.at(-1);
    changes.push(`${step.type} ${number}`);
    expect(endpoints).not.toContain(number);
    members = members.filter((member) => member.peerUrl !== peerUrl);
    if (step.type === 'remove') continue;
    const isLearner = step.type === 'add';
    members.push({
      id: `new-${number}`,
      peerUrl,
      clientUrl: 'url',
      isLearner,
      answers: true,
      isOverdue: false,
    });
  }
  throw new Error(`the changes do not end: ${changes.join(', ')}`);
}

test.each([
  ['voter ready', 'add 2, rest with 1'],
  ['voter learner new', 'rest with 1'],
  ['voter learner ready', 'promote 2, add 3, promote 3, rest with 123'],
  [
    'voter voter voter ready ready ready',
    'add 4, promote 4, add 5, promote 5, add 6, rest with 12345',
  ],
  ['voter learner-silent ready', 'wait with 1'],
  ['voter learner-overdue ready', 'remove 2, add 3, rest with 1'],
  ['voter voter voter-silent learner', 'rest with 123'],
  ['voter voter voter-silent ready', 'wait with 123'],
  ['voter voter voter-unlisted learner-unlisted', 'remove 4, rest with 12'],
  ['voter voter voter-wiped', 'remove 3, add 3, promote 3, rest with 123'],
  ['voter voter voter-leaving', 'remove 3, rest with 12'],
  ['voter voter voter-leaving learner', 'promote 4, remove 3, rest with 124'],
  ['voter voter voter-silent-leaving learner', 'remove 3, promote 4, rest with 124'],
  ['voter voter-silent voter-leaving', 'wait with 12'],
  ['voter-leaving learner', 'promote 2, remove 1, rest with 2'],
  ['voter-leaving learner-silent', 'wait with 1'],
  ['voter voter-rebooting voter-leaving', 'wait with 12'],
  ['voter learner-rebooting ready', 'wait with 1'],
  ['voter-leaving', 'wait with 1'],
])('%s: %s', (servers, changes) => {
  expect(changesFor(servers)).toBe(changes);
});

test('restored data gives no learner to a server that has not said again that it is ready', () => {
  const restored = ['1', '2', '3'].map((id) => {
    const flags = { isReady: true, isEndpoint: id === '1', lostMember: null };
    return { machine: id, hostname: id, address: `10.0.0.${id}`, ...flags };
  });
  const peerUrl = serviceUrl('10.0.0.1', 'peers');
  const members = [
    { id: '1', peerUrl, clientUrl: 'url', isLearner: false, answers: true, isOverdue: false },
  ];
  const servers = resetStaleServerReadiness(restored, members);
  expect(servers.map(({ isReady }) => isReady)).toEqual([true, false, false]);
  expect(planMemberChange({ servers, departures: new Map() }, members)).toEqual({ type: 'rest' });
  expect(resetStaleServerReadiness(servers, members)).toBe(servers);
});
