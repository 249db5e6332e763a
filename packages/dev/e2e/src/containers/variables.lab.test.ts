// suite: nightly
// needs: root:podman
import {
  container,
  podmanCluster,
  putFiles,
  untilPrinted,
} from '@muster/lab/fixtures/podman-cluster';
import { Lab, testLabName } from '@muster/lab/lab';

jest.setTimeout(300_000);

const lab = new Lab(testLabName('vars'));
const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);

const awkward = {
  LINES: '\nswordfish\\\n\n# no comment\nOTHER=1\n',
  QUOTES: `"a" 'b'`,
  SLASHES: '\\\\a\\n\\"\\ ',
  SIGNS: '$HOME ${PORT} $$ $(id) %i %% ;#',
  UNICODE: 'ü 日本 😀 \u2028',
  SPACE: ' \t\x1b ',
  EMPTY: '',
  LARGE: 'a b'.repeat(5000),
};
const dotenv = [
  'PORT=3000',
  'NODE_ENV=development',
  'RETURN="`a`\\r\\n"',
  ...Object.entries(awkward).map(([name, value]) => `export ${name}=\`${value}\` # note`),
].join('\r\n');
const loading = [
  '[Service]',
  'EnvironmentFile=-/run/credstore/shop-env',
  '[X-Fleet]',
  'Ports=auto',
  'MinReadySec=0',
  'DrainSec=0',
];

beforeAll(async () => {
  await podmanCluster(1, lab);
  await putFiles(lab, 1, {
    '/srv/.env': Buffer.from(dotenv).toString('latin1'),
    '/srv/shop/muster.yaml': 'project: shop\n',
    '/srv/shop/shop-box.container': container(
      '1',
      'PublishPort=${PORT}:80',
      'Environment=NODE_ENV=production',
      'PodmanArgs=$MUSTER_PODMAN_ENV',
      ...loading,
    ),
    '/srv/shop/shop-web.service': [
      '[Service]',
      'Environment=NODE_ENV=production BAD=no',
      'ExecStartPre=test ${BAD} = no',
      'ExecStart=busybox httpd -f -h /tmp -p ${PORT}',
      ...loading,
      'Check=tcp',
      '',
    ].join('\n'),
  });
  await ctl('apply --yes shop');
});
afterAll(() => lab.down());

async function variablesOf(pid: string): Promise<Record<string, string>> {
  const encoded = await lab.sh(1, `base64 /proc/$(${pid})/environ`);
  const entries = Buffer.from(encoded, 'base64').toString().split('\0');
  return Object.fromEntries(entries.map((entry) => entry.split(/=(.*)/s)));
}

const ofService = (unit: string) => variablesOf(`systemctl show -P MainPID ${unit}`);

test('awkward values reach a running service and container unchanged, and no log', async () => {
  const said = await ctl('env import shop .env');
  expect(said).toContain('Left out: NODE_ENV, PORT');
  const wanted = { ...awkward, RETURN: '`a`\r\n', NODE_ENV: 'production' };
  expect(await ofService('shop-web')).toMatchObject(wanted);
  expect(await variablesOf('podman inspect -f {{.State.Pid}} systemd-shop-box')).toMatchObject(
    wanted,
  );
  expect(await ctl('run shop-box -- /bin/busybox env')).toContain(`QUOTES=${awkward.QUOTES}\n`);
  const logs = await lab.sh(1, 'journalctl --sync; journalctl -a -o cat; musterctl events');
  expect(said + logs + (await ctl('env list shop -o json'))).not.toContain('swordfish');
});

test('an environment has its own variables, and a bad first one is rolled back', async () => {
  await lab.sh(1, 'cd /srv && cp -r shop plain && rm plain/*.container');
  await ctl('apply --yes --env staging plain');
  await expect(ctl('env set shop --env staging BAD=yes')).rejects.toThrow('previous value is back');
  await ctl('env set shop --env staging MODE=test');
  const staging = await ofService('staging-shop-web');
  expect(staging).toMatchObject({ MODE: 'test', BAD: 'no' });
  expect(staging).not.toHaveProperty('QUOTES');
  expect(await ofService('shop-web')).not.toHaveProperty('MODE');
});

test('port-forward reaches the automatic port of a container, also after a restart', async () => {
  await lab.sh(1, 'systemd-run -u forward musterctl port-forward shop-box --port 1580');
  const answers = () => untilPrinted(lab, 1, 'busybox wget -qO- http://127.0.0.1:1580/', '1');
  await answers();
  await ctl('restart shop-box');
  await answers();
  expect(await lab.sh(1, 'systemctl stop forward; systemctl show -P Result forward')).toBe(
    'success',
  );
});
