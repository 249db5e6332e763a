import { createApiClient } from '@muster/client/client';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { m1, simple, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

jest.setTimeout(120_000);

const cli = useCliCluster();
const web = `${simple}[X-Fleet]\nFiles=..:/srv/app\n`;
const ignored = '/units\n.musterignore\n';
const layer = 'staging/muster.yaml';

/** Changes files, submits the unit, and returns the paths that it gets. */
async function ship(files: Record<string, string>): Promise<string[]> {
  writeFiles(`${cli().dir}/app`, files);
  expect(await cli().musterctl('submit', '--replace', 'app/units')).toMatchObject({ status: 0 });
  await cli().bundleReplicas.seen();
  const client = createApiClient({ endpoint: cli().socket });
  const [digest = ''] = bundlesNamedIn((await client.unit('web.service'))?.file ?? '');
  const { entries } = await client.bundleManifest(digest);
  return entries.filter(({ type }) => type === 'file').map(({ path }) => path);
}

beforeEach(async () => {
  await cli().bundleReplicas.pick(m1);
  writeFiles(`${cli().dir}/app`, {
    '.musterignore': ignored,
    'main.js': '1',
    'units/web.service': web,
    [layer]: 'environment: staging',
  });
});

test('a layer beside the units is left out, unless the unit names it', async () => {
  expect(await ship({})).toEqual(['main.js']);
  const naming = `${web}[Service]\nWorkingDirectory=/srv/app/staging`;
  expect(await ship({ 'units/web.service': naming })).toEqual(['main.js', layer]);
});

test('a unit that has the layer keeps its bundle until another file changes', async () => {
  expect(await ship({ '.musterignore': `${ignored}!staging` })).toEqual(['main.js', layer]);
  expect(await ship({ '.musterignore': ignored })).toEqual(['main.js', layer]);
  expect(await ship({ 'sync/muster.yaml': '', 'staging/a': '' })).toEqual(['main.js', layer]);
  expect(await ship({ 'main.js': '2' })).toEqual(['main.js']);
});
