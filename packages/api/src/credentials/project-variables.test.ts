import { recordVersion } from '@muster/core/model/releases';
import { requestAt } from '../testing/fixture.ts';
import { firstId, TrustedCluster } from '../testing/trusted-cluster.ts';

const loads = 'EnvironmentFile=-/run/credstore/shop-env';
let cluster: TrustedCluster;

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  cluster.placed.addMachine(firstId, '127.0.0.1', { recordVersion });
});
afterEach(() => cluster.close());

function change(values: Record<string, string | null>, isImport = false) {
  const variables = Object.entries(values).map(([name, value]) => ({ name, value }));
  return cluster.root.changeVariables('shop', { variables, isImport });
}

async function names(): Promise<string[]> {
  return (await cluster.root.variables('shop')).variables.map(({ name }) => name);
}

test('concurrent changes all survive, also before the secret exists', async () => {
  const wanted = Array.from('ABCDEFGHIJKL');
  await Promise.all(wanted.map((name) => change({ [name]: 'a' })));
  expect(await names()).toEqual(wanted);
});

test('the first change can be undone, and a repeated one writes nothing', async () => {
  const { revision } = await change({ A: 'a b' });
  expect(await change({ A: 'a b', B: null })).toMatchObject({ revision, result: 'unchanged' });
  await cluster.root.undoCredential('shop-env', false);
  expect(await names()).toEqual([]);
});

test('the other lines of a file from "credential set" stay as they are', async () => {
  const file = "# note\nA=1\nB='x\nA=ü'\nexport C=1\nA=2\nD=1\nE='open";
  await cluster.root.setCredential('shop-env', Buffer.from(file));
  expect(await change({ A: '"$', C: '1', D: null })).toMatchObject({
    added: ['C'],
    changed: ['A'],
    removed: ['D'],
  });
  expect((await cluster.placed.units.credentials.read('shop-env'))?.value.toString()).toBe(
    `MUSTER_PODMAN_ENV="--env=A --env=B --env=C --env=E"\nA="\\"\\$"\nC=1\n# note\nB='x\nA=ü'\nE='open`,
  );
});

test('"credential set" names the variables that it drops, but no part of a key', async () => {
  await cluster.root.setCredential('shop-env', Buffer.from('PEM=begin\nswordFish=\nEMPTY=\n'));
  await change({ A: '1', B: '1' });
  const { warnings } = await cluster.root.setCredential('shop-env', Buffer.from('A=2'));
  expect(warnings?.[0]).toContain('drops B, EMPTY, PEM:');
});

test.each([
  { name: 'sword fish', value: '' },
  { name: 'A', value: 'sword\0' },
  { name: 'A', sword: 1 },
])('the error for %j quotes nothing', async (variable) => {
  const body = { variables: [variable] };
  const answer = await requestAt(cluster.first.socket, 'PATCH', '/v1/projects/shop/variables', {
    body,
  });
  expect(answer).toMatchObject({ status: 400, text: expect.not.stringContaining('sword') });
});

function projectWith(...lines: string[]) {
  const file = ['[Service]', 'ExecStart=/bin/a', ...lines, ''].join('\n');
  return { units: [{ name: 'shop-web.service', file, desiredState: 'launched' as const }] };
}

async function planWarnings(...lines: string[]): Promise<string> {
  const { changes } = await cluster.root.planProject('shop', projectWith(...lines));
  return changes.flatMap(({ warnings }) => warnings).join('\n');
}

test('an import overrides nothing silently, before or after the first apply', async () => {
  const lines = ['Environment="MODE=a b"', loads, 'EnvironmentFile=/run/credstore/shop-db'];
  const laptop = { PORT: '3000', NODE_ENV: 'development', MODE: 'sword', URL: 'sword' };
  await cluster.root.setCredential('shop-db', Buffer.from('URL=a'));
  expect(await change(laptop, true)).toMatchObject({
    skipped: ['NODE_ENV', 'PORT'],
    hasUnits: false,
  });
  expect(await planWarnings(...lines)).toMatch(/MODE .* overrides.*\nURL .* not used.* shop-db/);
  await cluster.root.applyProject('shop', projectWith(...lines));
  expect(await planWarnings(...lines, 'Restart=always')).not.toContain('musterctl env');
  expect(await change(laptop, true)).toMatchObject({
    skipped: ['MODE', 'NODE_ENV', 'PORT'],
    warnings: [expect.stringMatching(/^URL .* not used/)],
  });
  expect(JSON.stringify(cluster.audit)).not.toContain('sword');
});

test('a project that does not load its variables causes a warning', async () => {
  await change({ A: '1' });
  expect(await planWarnings()).toContain(loads);
  await cluster.root.applyProject('shop', projectWith());
  expect((await change({ A: '2' })).warnings).toEqual([expect.stringContaining(loads)]);
});

test.each([
  ['[X-Compose]\nService=web', 'change its .env'],
  ['LoadCredential=shop-env', "needs systemd's quotes"],
])('a value that would not arrive with %j is refused', async (line, message) => {
  await cluster.root.applyProject('shop', projectWith(line));
  await expect(change({ A: 'a b' })).rejects.toThrow(message);
  expect(await names()).toEqual([]);
});

test("a second import does not replace production's database with the laptop's", async () => {
  await change({ DATABASE_URL: 'postgres://db.example.org/shop' });
  const local = { DATABASE_URL: 'postgres://localhost/shop' };
  expect(await change(local, true)).toMatchObject({ changed: [], skipped: ['DATABASE_URL'] });
  expect(await change(local)).toMatchObject({ changed: ['DATABASE_URL'] });
});

test('the first plan names each variable that a generated secret will replace', async () => {
  await change({ DB_USER: 'me', DB_PASSWORD: 'a' });
  const warnings = await planWarnings(
    loads,
    'EnvironmentFile=/run/credstore/shop-db-url',
    '[X-Fleet]',
    'GenerateSecret=shop-db-url DB_USER=app',
    'GenerateSecret=shop-db-url DB_PASSWORD={random}',
  );
  for (const name of ['DB_USER', 'DB_PASSWORD'])
    expect(warnings).toContain(`${name} from "musterctl env" is not used`);
});

test("the plan says that Django's key does not come from a variable", async () => {
  await cluster.root.setCredential('shop-secret-key', Buffer.from('a'));
  await change({ SECRET_KEY: 'b' });
  expect(
    await planWarnings(
      loads,
      'Environment=DJANGO_PACKAGE=shop',
      'LoadCredential=secret-key:shop-secret-key',
    ),
  ).toContain('is not used, because the secret shop-secret-key sets it');
});
