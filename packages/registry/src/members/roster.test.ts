import { MemoryStore } from '../memory/memory-store.ts';
import { get, prefixRange, put } from '../store/store.ts';
import { RosterStore } from './roster.ts';

test('of all keys, a dissolved cluster keeps only those for routes', async () => {
  const store = new MemoryStore().connect('m1');
  const names = ['acme', 'authorities', 'routes', 'token/a'];
  await store.txn({ success: names.map((name) => put(`/muster.ca/${name}`, '{}')) });
  await new RosterStore(store, '/muster').dissolve();
  const { gets } = await store.txn({ success: [get(prefixRange('/muster.ca/'))] });
  expect(gets[0]?.keys.map(({ key }) => key)).toEqual(['/muster.ca/acme', '/muster.ca/routes']);
});
