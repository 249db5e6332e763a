import { getFromPeer } from '@muster/control/common/peers';
import { fakePeers } from '@muster/control/testing/fake-peers';
import { projectScopedContext } from './project-scoped-context.ts';

const tell = (...words: unknown[]): never => {
  throw new Error(words.filter((word) => typeof word === 'string').join(' '));
};
const context = {
  inspector: { status: tell, use: tell, journal: tell },
  peers: fakePeers(async ({ path }) => tell(path)),
};
const query = new URLSearchParams('confined=blog');

test("a deployer's project goes to the other machine, whatever its query says", async () => {
  const confined = projectScopedContext(context, { caller: { project: 'shop' }, query });
  const call = { machine: 'm1', apiUrl: 'url', path: '/a?lines=1&confined=blog' };
  await expect(getFromPeer(confined, call)).rejects.toThrow(/a\?lines=1&confined=shop$/);
});

test('that machine asks its host about the project', () => {
  const { inspector } = projectScopedContext(context, { caller: {}, query });
  expect(() => inspector.status('blog-a.service')).toThrow('blog-a.service blog');
});
