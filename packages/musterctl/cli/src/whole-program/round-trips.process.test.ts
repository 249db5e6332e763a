import { writeFiles } from '@muster/project-files/testing/write-files';
import { homeLink, SlowLink } from '../../../../dev/lab/src/slow-link.ts';
import { m1, simple, useCliCluster } from '../testing/cli-cluster.ts';

const current = useCliCluster();
let link: SlowLink;
let endpoint: string;

/** Runs a command through the link, and returns its counts and its requests. */
async function run(line: string) {
  const environment = { MUSTER_ENDPOINT: endpoint, HOME: current().dir };
  const { status, err } = await current().run(
    'musterctl',
    ['--debug', ...line.split(' ')],
    environment,
  );
  expect([status, err]).toEqual([0, expect.any(String)]);
  const requests = [...err.matchAll(/^DEBUG \S+ (\w+ \S+)/gm)].map(([, request = '']) =>
    request.replace(/[0-9a-f]{64}(%2C[0-9a-f]{64})*/g, 'DIGEST'),
  );
  return { ...link.takeCounts(), requests };
}

beforeEach(async () => {
  link = new SlowLink(homeLink);
  const port = await link.forward({ path: current().socket.slice('unix:'.length) });
  endpoint = `http://127.0.0.1:${port}`;
});
afterEach(() => link.close());

test('status asks its questions at once', async () => {
  const { connections, roundTrips } = await run('status');
  expect(connections).toBeLessThanOrEqual(4);
  // TLS would add one round trip to each of the two rounds of new connections.
  expect(roundTrips).toBeLessThanOrEqual(6);
});

test('an apply lists the bundles once, checks them together, and downloads no known manifest', async () => {
  const { dir, bundleReplicas } = current();
  await bundleReplicas.pick(m1);
  const lines = ['a', 'b', 'c'].map((name) => `Files=${name}:/srv/${name}\n`);
  const units = { 'web.service': `${simple}[X-Fleet]\n${lines.join('')}`, a: 'a', b: 'b', c: 'c' };
  writeFiles(`${dir}/units`, { ...units, 'muster.yaml': 'project: shop\n' });
  const apply = 'apply --yes --no-block --adopt units';
  await run('submit units');
  await run(apply);

  const unchanged = await run(apply);
  expect(unchanged.requests.filter((each) => each.includes('/trees'))).toEqual([
    'GET /v1/trees',
    'GET /v1/trees?check=DIGEST',
  ]);

  writeFiles(`${dir}/units`, { a: 'changed' });
  const changed = await run(apply);
  expect(changed.requests).toContain('PUT /v1/trees/DIGEST');
  expect(changed.requests).not.toContain('GET /v1/trees/DIGEST/manifest');
});
