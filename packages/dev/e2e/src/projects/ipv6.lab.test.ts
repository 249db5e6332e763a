// suite: nightly
// lab: 90 s
// needs: root:podman
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { mkdtempSync, rmSync } from 'node:fs';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { mirrorDebian } from '../packaging/debian-mirror.ts';

jest.setTimeout(900_000);

const address = 'fd00:9::1';
const proxy = `${repository}/units/proxy`;
const lab = new Lab(testLabName('ipv6'));
const test = sequenceIn(lab);
const mirror = mkdtempSync('/var/tmp/muster-ipv6-');
const python = 'flask fastapi uvicorn gunicorn django whitenoise'.replace(/\w+/g, 'python3-$&');
const debs = `--no-install-recommends caddy curl libjs-jquery php-fpm ${python}`;

const sh = (commands: string): Promise<string> => lab.sh(1, `set -e; cd /root; ${commands}`);

/** Each application has its files, and the arguments of `new`. */
const applications: Record<string, [files: Record<string, string>, words: string]> = {
  html: [{ 'index.html': 'hello' }, ''],
  php: [{ 'index.php': '<?php echo "hello";' }, ''],
  astro: [
    {
      'package.json': '{ "dependencies": { "astro": "7", "@astrojs/node": "11" } }',
      'node_modules/.keep': '',
      // This listens as Astro's server does.
      'dist/server/entry.mjs': `import http from 'node:http';
        const { PORT, HOST = 'localhost' } = process.env;
        http.createServer((_, response) => response.end('hello')).listen(PORT, HOST);`,
    },
    'node --no-build',
  ],
  flask: [
    {
      'requirements.txt': 'flask',
      'app.py': 'from flask import Flask\napp = Flask(__name__)\napp.get("/")(lambda: "hello")',
    },
    'python --no-build',
  ],
  fastapi: [
    {
      'requirements.txt': 'fastapi',
      'app.py': 'from fastapi import FastAPI\napp = FastAPI()\napp.get("/")(lambda: "hello")',
    },
    'python --no-build',
  ],
};

beforeAll(async () => {
  const env = { ...longLease.env, MUSTER_MACHINE_ADDRESS: address };
  await Cluster.up(1, { env, system: 'podman', storage: true, binds: [proxy, mirror] }, lab);
  await mirrorDebian(lab, mirror, debs);
  await sh(`ip address add ${address}/64 dev eth0 nodad
    printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
    apt-get -q update; DEBIAN_FRONTEND=noninteractive apt-get -qy install ${debs}
    musterctl apply --yes --project proxy ${proxy}`);
});

afterAll(async () => {
  await lab.down();
  rmSync(mirror, { recursive: true });
});

function deploy(name: string, words: string, edit = ':'): Promise<string> {
  return sh(`cd ${name}; musterctl new ${words} --project ${name} --host ${name}.test; ${edit}
    musterctl apply --yes units`);
}

const get = (url: string) => sh(`curl -fsSk --connect-to '::[${address}]:' https://${url}`);

for (const [name, [files, words]] of Object.entries(applications)) {
  test(`${name} serves on a machine whose address is IPv6`, async () => {
    const paths = Object.entries(files).map(([path, text]) => [`/root/${name}/${path}`, text]);
    await putFiles(lab, 1, Object.fromEntries(paths));
    await deploy(name, words);
    expect(await get(`${name}.test/`)).toContain('hello');
  });
}

test('Django serves there', async () => {
  await sh('mkdir blog; django-admin startproject config blog');
  await deploy('blog', 'django --no-build');
  expect(await get('blog.test/admin/login/')).toContain('Django');
});

test('a container serves there in a network with IPv6', async () => {
  await sh(`mkdir -p box image/bin; cp /bin/busybox image/bin; echo hello >image/index.html
    tar -cC image . | podman import -q --change 'CMD=["/bin/busybox","httpd","-fp8080"]' - localhost/box`);
  const edit = `printf '[Network]\\nIPv6=true\\n' >units/box.network
    sed -i 's|^Image=.*|Image=localhost/box\\nPull=never\\nNetwork=box.network|' units/*.container`;
  await deploy('box', 'container', edit);
  expect(await get('box.test/')).toContain('hello');
});
