// oxlint-disable jest/no-standalone-expect -- The tests call the checks of each application.
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { pushImage, putFiles, registry, startRegistry } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease } from '@muster/lab/lab';

// `npm run test:recipes` runs this file, and `scripts/recipe-test templates` runs it alone.

jest.setTimeout(900_000);

const { TEST_TEMPLATE_DEBS: debs = '', TEST_TEMPLATE_NEXT: next = '' } = process.env;
const proxy = resolve(import.meta.dirname, '../../../../../units/proxy');
const lab = new Lab();

/** The texts are shell commands, which run in the application's folder. */
interface Application {
  /** Creates the first version. */
  readonly create: string;
  /** The user's steps between `new` and `apply`. */
  readonly adapt?: string;
  /** Creates the second version. */
  readonly change: string;
  /** This page contains `version 1` or `version 2`. */
  readonly page?: string;
  /** Returns a check of the first version's data, which runs after the change and the undo. */
  readonly use?: (get: Get) => Promise<() => Promise<void>>;
}

/** Fetches a path over HTTPS. The result has the body, and the status in its last line. */
type Get = (path: string, options?: string) => Promise<string>;

const work = (stack: string, commands: string): Promise<string> =>
  lab.sh(
    1,
    `set -e; export HOME=/root; mkdir -p /var/tmp/${stack}; cd /var/tmp/${stack}\n${commands}`,
  );
const raise = (file: string): string => `sed -i 's/version 1/version 2/' ${file}`;

const applications = {
  static: {
    create: 'mkdir dist; echo version 1 >dist/index.html; echo about >dist/about.html',
    change: raise('dist/index.html'),
    use: async (get) => async () => expect(await get('/about')).toBe('about\n\n200'),
  },
  node: {
    create: `cp -rL /usr/share/nodejs node_modules; echo SECRET=1 >.env
      echo "require('express')().get('/', (_, r) => r.send('version 1')).listen(process.env.PORT)" >index.js`,
    change: raise('index.js'),
  },
  nextjs: {
    create: `cp -r ${next}/1/. .`,
    change: `rm -r .next; cp -r ${next}/2/. .`,
    use: async (get) => {
      const [script = 'none'] = /\/_next\/static\/[^"]+\/index-\w+\.js/.exec(await get('/')) ?? [];
      return async () => {
        expect(await get(script)).toMatch(/version 1.*\n200$/s);
        expect(await get('/robots.txt')).toMatch(/^User-agent.*\n200$/s);
      };
    },
  },
  django: {
    create: `django-admin startproject blog .; python3 -m venv --system-site-packages --without-pip .venv
      (cd .venv/lib/*/site-packages; touch only_here.py); echo import only_here >>blog/urls.py
      echo 'from django.http import HttpResponse; urlpatterns += [path("", lambda _: HttpResponse("version 1"))]' >>blog/urls.py`,
    change: raise('blog/urls.py'),
    use: async (get) => {
      const add = 'python3 manage.py createsuperuser --no-input --username ada --email a@a.test';
      await work('django', `musterctl run django-web -- env DJANGO_SUPERUSER_PASSWORD=b ${add}`);
      const jar = '-b /root/jar -c /root/jar -H "Origin: https://django.test"';
      const form = await get('/admin/login/', jar);
      const [, token] = /name="csrfmiddlewaretoken" value="(\w+)"/.exec(form) ?? [];
      await get(
        '/admin/login/',
        `${jar} -d 'username=ada&password=b&csrfmiddlewaretoken=${token}'`,
      );
      return async () => {
        expect(await get('/admin/', jar)).toMatch(/<strong>ada<.*\n200$/s);
        expect(await get('/static/admin/css/base.css')).toMatch(/\n200$/);
      };
    },
  },
  php: {
    // Debian spreads DokuWiki over three folders. This puts it together as its makers ship it.
    create: `cp -rL /usr/share/dokuwiki/. .; rm -rf inc/preload.php conf data
      cp -r /etc/dokuwiki conf; cp -r /var/lib/dokuwiki/data data; rm conf/*.auth.php
      echo '<?php $conf["savedir"] = "./data"; $conf["useacl"] = 0;' >conf/local.php
      echo shipped words >data/pages/start.txt; echo 1 >VERSION; echo '<?php echo "version 1";' >version.php`,
    adapt: `sed -i 's/WRITABLE=data/WRITABLE=data conf/; s|^Check=/|Check=/doku.php|' units/*.service`,
    change: `${raise('version.php')}; echo other words >data/pages/start.txt`,
    page: '/version.php',
    use: async (get) => {
      await get('/doku.php', `-d 'id=notes&do[save]=1&wikitext=written+words'`);
      return async () => {
        expect(await get('/doku.php?id=start')).toContain('shipped words');
        expect(await get('/doku.php?id=notes&do=export_raw')).toBe('written words\n200');
        for (const path of ['/data/pages/notes.txt', '//data/pages/notes.txt', '/conf/local.php'])
          expect(await get(path, '--path-as-is')).toBe('403');
        expect(await get('/VERSION')).toBe('404');
        expect(await get('/.musterignore')).toBe('403');
        expect(await get('/.well-known/webfinger')).not.toBe('403');
        expect(await get('/.well-known/.env')).toBe('403');
        expect(await get('/units/muster.yaml')).not.toContain('project:');
      };
    },
  },
  binary: {
    create: 'install -D /usr/bin/caddy dist/binary',
    adapt: `sed -i '/^ExecStart=/s/$/ respond --listen :\${PORT} "version 1"/' units/*.service`,
    change: raise('units/*.service'),
  },
  container: {
    create: 'true',
    adapt: `sed -i 's|^Image=.*|Image=${registry}/web:version-1|; s/:8080$/:80/' units/*.container`,
    change: 'sed -i s/version-1/version-2/ units/*.container',
  },
} satisfies Record<string, Application>;

/** Deploys, changes and undoes an application. Returns the size of the first deploy's steps. */
async function deploy(stack: string, application: Application) {
  const { create, adapt = '', change, page = '/', use } = application;
  const get: Get = (path, options = '') => {
    const curl = `curl -sS --cacert /dev/stdin --connect-to ::127.0.0.1: -w '\\n%{http_code}'`;
    return work(stack, `musterctl routes --ca | ${curl} ${options} 'https://${stack}.test${path}'`);
  };
  const version = async () => /version.(\d).*\n200$/s.exec(await get(page))?.[1];
  const apply = 'musterctl apply --yes units';
  await work(stack, create);
  const options = ['node', 'nextjs', 'django'].includes(stack) ? '--no-build' : '';
  const steps = `musterctl new ${stack} ${options} --host ${stack}.test; cp -r units ../${stack}.new\n${adapt}\n${apply}`;
  await work(stack, steps);
  const edits = await work(stack, `diff -r ../${stack}.new units | grep -c '^>' || true`);
  const versions = [await version()];
  const check = await use?.(get);
  for (const step of [`${change}\n${apply}`, `musterctl rollout undo --yes ${stack}`]) {
    await work(stack, step);
    versions.push(await version());
    await check?.();
  }
  return { versions, commands: steps.split('musterctl ').length - 1, editedLines: Number(edits) };
}

beforeAll(async () => {
  if (debs === '' || next === '') throw new Error('run this file with npm run test:recipes');
  await Cluster.up(
    1,
    { ...longLease, system: 'podman', storage: true, binds: [debs, next, proxy] },
    lab,
  );
  await putFiles(lab, 1, {
    '/etc/containers/registries.conf.d/lab.conf': `[[registry]]\nlocation="${registry}"\ninsecure=true\n`,
    '/etc/docker/registry/config.yml':
      'version: 0.1\nstorage: { inmemory: {} }\nhttp: { addr: ":5000" }\n',
    '/usr/sbin/policy-rc.d': '#!/bin/sh\nexit 101\n',
  });
  await lab.sh(
    1,
    `set -e; echo 127.0.0.1 registry.test >>/etc/hosts; : >/etc/apt/sources.list; chmod +x /usr/sbin/policy-rc.d
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${debs}/*.deb
    musterctl apply --yes --project proxy ${proxy}`,
  );
  await startRegistry(lab);
  for (const tag of ['version-1', 'version-2']) await pushImage(lab, tag);
});

afterAll(() => lab.down());

// No template may need more than three commands of musterctl and five edited lines.
test.each([
  ['static', 2, 0],
  ['node', 2, 0],
  ['nextjs', 2, 0],
  ['django', 2, 0],
  ['php', 2, 2],
  ['binary', 2, 1],
  ['container', 2, 2],
] as const)(
  '%s deploys with %i commands and %i edited lines, changes and undoes',
  async (stack, commands, editedLines) => {
    const versions = ['1', '2', '1'];
    expect(await deploy(stack, applications[stack])).toEqual({ versions, commands, editedLines });
  },
);

test('Django gets PostgreSQL, and a Redis that can be restored', async () => {
  const view = 'lambda _: HttpResponse(f"version 1 {connection.vendor} {User.objects.count()}")';
  await work(
    'wiki',
    `django-admin startproject config .
    echo 'from django.contrib.auth.models import User; from django.db import connection' >>config/urls.py
    echo 'from django.http import HttpResponse; urlpatterns += [path("", ${view})]' >>config/urls.py
    printf 'RESTIC_REPOSITORY=/mnt/shared\\nRESTIC_PASSWORD=a' | musterctl credential set wiki-backup.env
    musterctl new django --no-build --host wiki.test --with postgres,redis; musterctl apply --yes units
    ${raise('config/urls.py')}; musterctl apply --yes units`,
  );
  const curl = 'curl -fsSk --connect-to ::127.0.0.1: https://wiki.test';
  expect(await work('wiki', curl)).toBe('version 2 postgresql 0');
  expect(await work('wiki', `${curl}/static/admin/css/base.css`)).toContain('body');
  const redis = 'musterctl run wiki-redis -- /srv/wiki-redis cli';
  const saved = await work('wiki', `${redis} set a saved; musterctl data backup wiki-redis`);
  // The latest snapshot could be an automatic one with the later value.
  const [, id] = /as the snapshot (\w+)/.exec(saved) ?? [];
  await work(
    'wiki',
    `${redis} set a later; musterctl data restore --yes --snapshot ${id} wiki-redis`,
  );
  expect(await work('wiki', `${redis} get a`)).toBe('saved');
});

test('an environment of the Django template does not use a database server unless told to', async () => {
  await work(
    'guard',
    `musterctl new django --host guard.test; mkdir mysite; echo key >secret-key
    echo 'MIDDLEWARE = []; DATABASES = {"default": {"ENGINE": "postgresql"}}' >mysite/settings.py`,
  );
  const settings = `DJANGO_OWN_SETTINGS=mysite.settings PYTHONPATH=.:units/settings STATE_DIRECTORY=. CACHE_DIRECTORY=. CREDENTIALS_DIRECTORY=.`;
  const load = (variables: string) =>
    work('guard', `${settings} ${variables} python3 -m muster_settings 2>&1 && echo ok || true`);
  expect(await load('')).toMatch(/^ok/);
  expect(await load('MUSTER_ENV=staging')).toMatch(/^the database default may be production's/);
  expect(await load('MUSTER_ENV=staging OWN_DATABASE=staging')).toMatch(/^ok/);
  const staging = 'MUSTER_ENV=staging DATABASE_URL=postgres://app:a@';
  expect(await load(`${staging}staging-db.muster/app`)).toMatch(/^ok/);
  expect(await load(`${staging}db.muster/app`)).toMatch(/may be production's/);
});
