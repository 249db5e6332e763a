// needs: packaged-etcd
import { serviceUrl } from '../../../host/src/config/membership.ts';
import { LoopbackMembers } from '../../../servers/src/testing/loopback-members.ts';
import { changeMemberAddress } from './record-address.ts';

test('a learner with a new address is never listed as a voter', async () => {
  const cluster = await LoopbackMembers.open();
  try {
    const [voter, learner, moved] = [
      await cluster.add('server'),
      await cluster.add('server'),
      await cluster.add('server'),
    ];
    await cluster.found(voter, [learner]);
    await cluster.atEtcd(voter, async (admin) => {
      const { members, roster } = admin;
      const flags = { isReady: true, isEndpoint: false, lostMember: null };
      const seat = { machine: learner.id, hostname: 'm2', address: learner.address, ...flags };
      await roster.changeServers(({ servers }) => [...servers, seat]);
      await members.addLearner(serviceUrl(learner.address, 'peers'));

      const setup = { facts: { id: learner.id, hostname: 'm2' }, step: () => undefined };
      await changeMemberAddress(setup, admin, moved.address);
      await changeMemberAddress(setup, admin, moved.address);
      expect(await members.list()).toMatchObject([{ peerUrl: serviceUrl(voter.address, 'peers') }]);
      // The leader adds a learner for a server that is ready and has no member.
      expect((await roster.read()).servers[1]).toEqual({ ...seat, address: moved.address });
    });
  } finally {
    await cluster.close();
  }
}, 60_000);
