// suite: nightly
// lab: 150 s
// needs: root:ha
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { mirrorDebian } from '../packaging/debian-mirror.ts';
import { makeWheels } from './python-wheels.ts';

jest.setTimeout(900_000);

const proxy = `${repository}/units/proxy`;
const lab = new Lab(testLabName('django'));
const test = sequenceIn(lab);
const mirror = mkdtempSync('/var/tmp/muster-django-');
const modules = ['django', 'asgiref', 'sqlparse', 'gunicorn', 'packaging', 'whitenoise', 'psycopg'];
const debs = `libjs-jquery ${modules.map((name) => `python3-${name}`).join(' ')}`;

const view = `import django
from django.contrib.auth.models import User
from django.http import HttpResponse
urlpatterns += [path("", lambda _: HttpResponse(f"first {User.objects.count()} {django.__file__}"))]
`;

const sh = (commands: string): Promise<string> => lab.sh(1, `set -e; cd /root/blog; ${commands}`);
const get = (path: string) => sh(`curl -fsSk --connect-to ::127.0.0.1: https://blog.test${path}`);
const install = (packages: string) =>
  sh(`DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install ${packages}`);

beforeAll(async () => {
  await Cluster.up(1, { ...longLease, system: 'ha', storage: true, binds: [proxy, mirror] }, lab);
  await mirrorDebian(lab, mirror, `--no-install-recommends python3-venv ${debs}`);
  await putFiles(lab, 1, {
    '/root/wheels.py': makeWheels,
    '/root/view.py': view,
    '/root/blog/requirements.txt': 'Django\npsycopg\n',
    '/root/blog/.venv/pyvenv.cfg': 'home = /opt/homebrew/bin\n',
  });
  await sh('apt-get -q update');
  await install(debs);
  await sh(`mkdir -p /opt/wheels; python3 ../wheels.py ${modules.join(' ')}
    django-admin startproject blog .; cat ../view.py >>blog/urls.py
    musterctl apply --yes --project proxy ${proxy}
    musterctl env set blog PIP_NO_INDEX=1 PIP_FIND_LINKS=/opt/wheels
    musterctl new django --host blog.test --with postgres`);
});

afterAll(async () => {
  await lab.down();
  rmSync(mirror, { recursive: true });
});

test('a machine without python3-venv names the command that installs it', async () => {
  await expect(sh('musterctl apply --yes units')).rejects.toThrow('--install python3-venv');
});

test('the migration and the web servers run in the environment of requirements.txt', async () => {
  await install('python3-venv');
  await sh('musterctl apply --yes units');

  expect(await get('/')).toMatch(/^first 0 \/srv\/blog\/\.venv\//);
  expect(await get('/static/admin/css/base.css')).toContain('body');
  expect(await sh('musterctl run blog-web -- gunicorn --version')).toMatch(/^gunicorn /);
});

test('a change of the sources installs nothing', async () => {
  const said = await sh('sed -i s/first/second/ blog/urls.py; musterctl apply --yes units 2>&1');

  expect(said).toContain('The requirements are unchanged');
  expect(await get('/')).toMatch(/^second 0 /);
});

test("an upgrade of Debian is refused until the manual's lines have shipped Python", async () => {
  const upgrade = () => sh('musterctl updates set install=all rollback=on release=forky 2>&1');
  await expect(upgrade()).rejects.toThrow('would break the virtual environment of blog.');

  const manual = readFileSync(`${repository}/docs/reference/builds.md`, 'utf8');
  const lines = /^ +python=[^`]*/m.exec(manual)?.[0];
  const settings = await sh('cat units/muster.yaml');
  const changed = settings.replace(
    /command: (.*)\n/,
    (_, own) => `command: |\n    ${own}\n${lines}`,
  );
  await putFiles(lab, 1, { '/root/blog/units/muster.yaml': changed });
  await sh('musterctl apply --yes units');

  expect(await get('/')).toMatch(/^second 0 \/srv\/blog\/\.venv\/.*\/dist-packages\//);
  await expect(upgrade()).resolves.toContain('forky');
});
