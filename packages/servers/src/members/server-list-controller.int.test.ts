// needs: packaged-etcd
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { openRegistryOn } from '@muster/registry/registry';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { until } from '../../../registry/src/testing/fixture.ts';
import { readMembership } from '../../../host/src/config/membership.ts';
import { LoopbackMembers } from '../testing/loopback-members.ts';
import { RosterWatcher } from './server-list-controller.ts';

test('a server checks the store before it says there that it is ready', async () => {
  const cluster = await LoopbackMembers.open();
  try {
    const server = await cluster.add('server');
    const { id: machineId, state } = server;
    const membership = await readMembership(state);
    if (membership === null || typeof membership === 'string') throw new Error('it is no member');
    await cluster.found(server, []);
    await cluster.atEtcd(server, async (admin) => {
      const common = { clock: realClock(), log: silentLog() };
      // Like a restore by hand, an objection shows only in a check, and not in a watch.
      let objection: string | null = null;
      const registry = openRegistryOn(admin.store, {
        ...common,
        prefix: membership.prefix,
        machineId,
        knownStore: new MemoryIdentityStore(),
        objection: async () => objection,
      });
      const loop = new RosterWatcher({
        ...common,
        membership,
        state,
        admin,
        registry,
        isLeading: () => false,
        onDenied: () => undefined,
        onServers: async () => undefined,
      });
      const isReady = async (): Promise<boolean> =>
        (await admin.roster.read()).servers.every((each) => each.isReady);
      const clearReadiness = (): Promise<unknown> =>
        admin.roster.changeServers(({ servers }) => servers.map((s) => ({ ...s, isReady: false })));
      const stop = new AbortController();
      await clearReadiness();
      const running = loop.run(stop.signal);
      try {
        await until('the server to be ready', isReady);
        objection = 'it was restored';
        await clearReadiness();
        await until('a pass', async () => !registry.isTrusted() || (await isReady()));
      } finally {
        stop.abort();
        await running;
      }
      const isReadyInTheEnd = await isReady();
      await registry.close();
      expect(isReadyInTheEnd).toBe(false);
    });
  } finally {
    await cluster.close();
  }
}, 60_000);
