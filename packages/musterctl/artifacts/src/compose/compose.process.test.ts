import { createApiClient } from '@muster/client/client';
import { useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';
import { writeFiles } from '@muster/project-files/testing/write-files';

jest.setTimeout(120_000);

const cli = useCliCluster();
const services = (more = ''): string =>
  `services: { web: { image: 'web:1', environment: ['KEY=\${KEY:-default}'], ${more} } }`;
const put = (files: Record<string, string>): void => writeFiles(`${cli().dir}/My_App`, files);
const apply = (...args: string[]) =>
  cli().musterctl('apply', '--yes', '--no-block', 'My_App', ...args);

/** Applies, and stores the project's target, as the leader would that this cluster lacks. */
async function applyWithTarget(): Promise<void> {
  expect(await apply()).toMatchObject({ status: 0 });
  const { files } = (await cli().cluster.units.cluster()).snapshot();
  const file =
    [...files.values()].find((text) => text.includes('Description=Keeps the services')) ?? '';
  await cli().musterctl('submit', cli().unitFile('app-compose.target', file));
}

async function storedValues(): Promise<string[]> {
  const { credentials } = await createApiClient({ endpoint: cli().socket }).credentials();
  const stored = credentials.map(({ name }) => cli().cluster.units.credentials.read(name));
  return (await Promise.all(stored)).map((each) => String(each?.value).trim()).sort();
}

beforeEach(() => put({ 'compose.yaml': `name: app\n${services()}`, '.env': 'KEY=sword' }));

test('only an accepted revision stores secrets, and no default replaces one unasked', async () => {
  expect(await cli().musterctl('plan', 'My_App')).toMatchObject({ status: 0, err: '' });
  expect(await cli().musterctl('apply', 'My_App')).toMatchObject({ status: 2 });
  expect(await storedValues()).toEqual([]);
  await applyWithTarget();
  put({ '.env': '' });
  expect((await apply()).err).toContain('the last apply had KEY');
  expect(await apply('--force', '--adopt')).toMatchObject({ status: 0 });
  expect(await storedValues()).toEqual(['KEY=sword']);
});

test('a secret stays as long as a revision names it [nightly]', async () => {
  const values = Array.from({ length: 12 }, (_, i) => `KEY=${i + 10}`);
  for (const value of values) {
    put({ '.env': value });
    expect(await apply()).toMatchObject({ status: 0 });
  }
  expect(await storedValues()).toEqual(values.slice(2));
});

test('an environment takes the .env of its layer', async () => {
  put({ 'staging/.env': 'KEY=trial', 'staging/muster.yaml': 'environment: staging' });
  expect((await apply('My_App/staging')).out).toContain('staging-app-web.service');
  expect(await storedValues()).toEqual(['KEY=trial']);
});

test('a volume does not turn into shipped files', async () => {
  put({ 'compose.yaml': `name: app\n${services('volumes: [./data:/data]')}` });
  await applyWithTarget();
  put({ 'compose.yaml': `name: app\n${services('volumes: [./data:/data:ro]')}`, 'data/a': '' });
  expect((await apply()).err).toContain('./data is a volume');
});

test('the name of the folder needs a question, even with --yes', async () => {
  put({ 'compose.yaml': services() });
  expect(await apply()).toMatchObject({ status: 2, err: expect.stringContaining('has no name') });
  const shown = await cli().onTerminal('musterctl', ['plan', 'My_App'], {}, 'y\n');
  expect(shown).toMatch(/Name the project my-app.*"name: my-app".*my-app-web/s);
  expect(await cli().musterctl('lint', 'My_App/compose.yaml')).toMatchObject({ status: 0 });
});

test('written units replace the Compose file, change nothing, and are not overwritten', async () => {
  await apply();
  const write = () => cli().musterctl('plan', '--write-units', 'My_App/compose.yaml');
  expect(await write()).toMatchObject({ status: 0 });
  expect((await write()).err).toContain('nothing was written');
  put({ 'compose.yaml': 'broken' });
  const { out } = await cli().musterctl('plan', '-o', 'json', 'My_App');
  expect(JSON.parse(out)).toMatchObject({ project: 'app', hasChanges: false });
});

test('without the firewall, --yes publishes a database only if the file says so', async () => {
  const ports = "ports: ['80:80', '5432:5432']";
  put({ 'compose.yaml': `name: app\n${services(ports)}` });
  expect(await apply()).toMatchObject({
    status: 1,
    err: expect.stringMatching(/anyone could reach PostgreSQL.*"PublicPorts: 80 5432"/),
  });
  put({ 'compose.yaml': `name: app\n${services(`${ports}, x-muster: { PublicPorts: 80 5432 }`)}` });
  expect(await apply()).toMatchObject({ status: 0 });
});
