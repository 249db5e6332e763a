import type { Server } from '@muster/registry/members/roster';
import { serviceUrl } from '../../../host/src/config/membership.ts';
import { etcdMemberOfMachine, rosterWithAddress } from './record-address.ts';

const servers: readonly Server[] = ['1', '2'].map((id) => ({
  machine: id,
  hostname: `m${id}`,
  address: `10.0.0.${id}`,
  isReady: true,
  isEndpoint: true,
  lostMember: null,
}));
const seat = (address: string) => ({ machine: '1', hostname: 'm1', address });

test('a server keeps its place at a new address, and a repetition writes nothing', () => {
  const moved = rosterWithAddress(servers, seat('10.0.0.9'));
  expect(moved).toEqual([{ ...servers[0], address: '10.0.0.9' }, servers[1]]);
  expect(rosterWithAddress(moved, seat('10.0.0.9'))).toBe(moved);
});

test('the address of another server is refused', () => {
  expect(() => rosterWithAddress(servers, seat('10.0.0.2'))).toThrow('the address of server m2');
});

test('a member is found by its name, and by its address if it has never started', () => {
  const member = (id: string, address: string) => {
    return { id, peerUrl: serviceUrl(address, 'peers'), clientUrl: null, isLearner: false };
  };
  const members = [member('b', '10.0.0.2'), { ...member('a', '10.0.0.9'), name: '1' }];
  const ids = ['1', '2', '3'].map((id) => etcdMemberOfMachine(id, { servers }, members)?.id);
  expect(ids).toEqual(['a', 'b', undefined]);
});
