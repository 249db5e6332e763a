// suite: nightly
// needs: age packaged-etcd
import { execSync } from 'node:child_process';
import { resolve } from 'node:path';
import { installation } from '@muster/lab/fixtures/fresh-machines';
import { putFiles, untilPrinted } from '@muster/lab/fixtures/podman-cluster';
import { Lab } from '@muster/lab/lab';
import { ageExampleBlock as block } from './age-example.ts';

jest.setTimeout(300_000);

const lab = new Lab();
beforeAll(async () => {
  const cwd = resolve(import.meta.dirname, '../../../../..');
  const etcd = execSync('scripts/package --etcd', { cwd, encoding: 'utf8' }).trim();
  await lab.up(1, { etcd: 0, binds: [etcd] });
  await lab.sh(1, `${installation()}; cp -rL ${etcd} /usr/lib/muster`);
  await lab.sh(1, `musterctl init --address ${(await lab.machine(1)).address}`);
});
afterAll(() => lab.down());

test('a unit with limits decrypts its own secret, in a project that is kept together', async () => {
  await putFiles(lab, 1, {
    '/srv/units/muster.yaml': 'project: shop\ntogether: yes\n',
    '/srv/units/shop-web.service': `[Service]\nType=oneshot\nStateDirectory=shop\nExecStart=/bin/cp /tmp/password /var/lib/shop\nMemoryMax=64M\nCPUQuota=50%\n[X-Fleet]\nSticky=yes\n`,
    '/srv/units/shop-web.service.d/password.conf': block('# units/shop-web'),
  });
  await lab.sh(
    1,
    `set -e; cd /srv; export HOME=/root PASSWORD=sword
    musterctl limits set shop --connect any --memory 256M --cpus 1 --units 5
    ${block('age-keygen')}
    ${block('printf %s "$PASSWORD"')}
    musterctl lint --confined units
    musterctl apply --yes --timeout 100 units`,
  );
  expect(await lab.sh(1, 'cat /var/lib/shop/password')).toBe('sword');
});

test.each([
  ['earlier', 'Before=blog-web.service', 'Not waiting for the restarts'],
  ['unordered', '', 'blog-web.service restarted'],
])('an %s job that loads the variables can change them', async (name, order, output) => {
  const loading = '[Service]\nEnvironmentFile=-/run/credstore/blog-env\n';
  await putFiles(lab, 1, {
    '/srv/blog/muster.yaml': 'project: blog\nunits: { blog-set: loaded }\n',
    '/srv/blog/blog-web.service': `${loading}ExecStart=/bin/sh -c "printenv A >/run/value; exec sleep infinity"\n[X-Fleet]\nMinReadySec=0\n`,
    '/srv/blog/blog-set.service': `[Unit]\n${order}\n${loading}Type=oneshot\nStandardOutput=truncate:/run/output\nExecStart=musterctl --timeout 60 env set blog A=${name}\n`,
  });
  await lab.sh(1, 'musterctl apply --yes /srv/blog && systemctl start blog-set');
  expect(await lab.sh(1, 'cat /run/output')).toContain(output);
  await untilPrinted(lab, 1, 'cat /run/value', name);
});
