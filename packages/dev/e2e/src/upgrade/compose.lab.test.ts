// lab: 40 s
// suite: nightly
// needs: root:podman commit:58d4c967 commit:6898ae91a
import { podmanCluster, putFiles, registry } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName } from '@muster/lab/lab';
import { buildOf, currentBuild, previousCommit } from '@muster/lab/releases';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('upc'));
const sh = (command: string): Promise<string> => lab.sh(1, command);
const node = '/opt/node/bin/node';
const ctl = (args: string, build = currentBuild): Promise<string> =>
  sh(`${node} ${build}/musterctl.cjs ${args}`);
const inside = (command: string): Promise<string> =>
  sh(`podman exec systemd-shop-db sh -c '${command}'`);
const compose = `name: shop
volumes: { data: }
secrets: { key: { file: key } }
services:
  db:
    image: ${registry}/web:1
    init: true
    restart: on-failure
    ports: ['5432']
    environment: [PASSWORD]
    secrets: [key]
    volumes: [data:/named, /anonymous, ./conf:/conf]
    x-muster: { MinReadySec: 0 }
`;

afterAll(() => lab.down());

test('a Compose project of 0.4.0 keeps its volumes and secrets through 0.7.0, an apply and an undo', async () => {
  const later = [await buildOf(previousCommit), currentBuild];
  const options = { ...longLease, dist: await buildOf('58d4c967'), binds: later };
  const cluster = await podmanCluster(1, lab, options);
  await putFiles(lab, 1, {
    '/srv/shop/compose.yaml': compose,
    '/srv/shop/.env': 'PASSWORD=sword\n',
    '/srv/shop/key': 'fish\n',
  });
  await sh('musterctl apply --yes /srv/shop');
  const address = await inside(
    'for d in named anonymous conf; do echo $d >/$d/note; done; hostname -i',
  );
  const state = (): Promise<string> =>
    inside('echo $(cat /index.html /*/note /run/secrets/key) $PASSWORD $(hostname -i)');
  const kept = `anonymous conf named fish sword ${address}`;
  const invocation = await sh('systemctl show -P InvocationID shop-db');

  // In a new project, this file would have the folder shipped.
  await putFiles(lab, 1, { '/srv/shop/conf/app.conf': '' });
  for (const build of later) {
    await putFiles(lab, 1, {
      '/etc/systemd/system/musterd.service.d/zz-upgrade.conf': `[Service]\nExecStart=\nExecStart=${node} ${build}/musterd.cjs\n`,
    });
    await sh('systemctl daemon-reload && systemctl restart musterd');
    await cluster.settled();
    expect(await ctl('apply --yes /srv/shop', build)).toContain('Nothing to do');
    expect(await sh('systemctl show -P InvocationID shop-db')).toBe(invocation);
  }

  await sh('sed -i s/web:1/web:2/ /srv/shop/compose.yaml');
  await ctl('apply --yes --pull /srv/shop');
  expect(await state()).toBe(`2 ${kept}`);
  await ctl('rollout undo --yes shop');
  expect(await state()).toBe(`1 ${kept}`);
});
