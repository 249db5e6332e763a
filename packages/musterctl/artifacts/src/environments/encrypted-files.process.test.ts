import { recordVersion } from '@muster/core/model/releases';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { m1, simple, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

jest.setTimeout(120_000);

const cli = useCliCluster();
const run = (line: string) => cli().musterctl(...line.split(' '));
const encrypted = 'KEY=ENC[AES256_GCM,data:YQ==,type:str]\nsops_mac=ENC[AES256_GCM,data:YQ==]\n';
const compose = (more: string): string =>
  `name: app\nservices: { web: { image: 'web:1', ${more} } }`;

beforeEach(async () => {
  cli().cluster.addMachine(m1, '10.0.0.1', { recordVersion });
  await cli().bundleReplicas.pick(m1);
  writeFiles(cli().dir, {
    'dot/compose.yaml': compose('environment: [KEY]'),
    'dot/.env': encrypted,
    'named/compose.yaml': compose('env_file: vars'),
    'named/vars': encrypted,
    'units/web.service': `${simple}EnvironmentFile=./vars\n`,
    'units/vars': encrypted,
  });
});

test.each([
  'env import shop dot/.env',
  'credential set shop.env dot/.env',
  'plan dot',
  'plan named',
  'plan --project shop units',
])('%s needs --force for an encrypted file', async (line) => {
  const { status, err } = await run(line);
  expect(err).toMatch(/still encrypted with sops.*--force/s);
  expect(status).not.toBe(0);
  expect(await run(`${line} --force`)).toMatchObject({ status: 0 });
});

test('decrypted values in the environment override the .env of Compose', async () => {
  const env = { MUSTER_ENDPOINT: cli().socket, KEY: 'sword' };
  expect(await cli().run('musterctl', ['plan', 'dot'], env)).toMatchObject({ status: 0, err: '' });
});

test('a deployed file causes only a warning', async () => {
  await run('submit --force units');
  await cli().bundleReplicas.seen();
  const warned = { status: 0, err: expect.stringMatching(/warning: .*still encrypted/) };
  expect(await run('plan --adopt --project shop units')).toMatchObject(warned);

  await run('apply --yes --no-block --force dot');
  // This cluster has no leader that would store the unit.
  const { files } = (await cli().cluster.units.cluster()).snapshot();
  const file = [...files.values()].find((text) => text.includes('Compose service web')) ?? '';
  await cli().musterctl('submit', cli().unitFile('app-web.service', file));
  expect(await run('plan --adopt dot')).toMatchObject(warned);
  writeFiles(cli().dir, { 'dot/.env': encrypted.replace('YQ', 'Yg') });
  expect(await run('plan --adopt dot')).toMatchObject({ status: 1 });
});
