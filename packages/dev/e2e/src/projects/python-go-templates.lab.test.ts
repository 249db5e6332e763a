// suite: nightly
// lab: 60 s
// needs: root:ha
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { mkdtempSync, rmSync } from 'node:fs';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { mirrorDebian } from '../packaging/debian-mirror.ts';
import { makeWheels } from './python-wheels.ts';

jest.setTimeout(900_000);

const proxy = `${repository}/units/proxy`;
const lab = new Lab(testLabName('pygo'));
const test = sequenceIn(lab);
const mirror = mkdtempSync('/var/tmp/muster-python-go-');
const modules = 'flask blinker click itsdangerous jinja2 markupsafe werkzeug gunicorn packaging';
const debs = '--no-install-recommends python3-venv python3-flask python3-gunicorn golang-go';

const flaskApplication = `import os, sqlite3
from flask import Flask

def create_app():
    app = Flask(__name__)
    os.makedirs(app.instance_path, exist_ok=True)

    @app.get("/")
    def index():
        return "first"

    @app.get("/visit")
    def visit():
        counts = []
        for path in (os.path.join(app.instance_path, "notes"), "visits.db"):
            with sqlite3.connect(path) as db:
                db.executescript("create table if not exists t (a); insert into t values (1)")
                counts += db.execute("select count(*) from t").fetchone()
        return f"first {counts}"

    return app
`;

const goProgram = `package main

import (
	"net/http"
	"os"
)

func main() {
	panic(http.ListenAndServe(":"+os.Getenv("PORT"), http.FileServer(http.Dir("static"))))
}
`;

const sh = (commands: string): Promise<string> => lab.sh(1, `set -e; cd /root; ${commands}`);
const get = (url: string) => sh(`curl -fsSk --connect-to ::127.0.0.1: https://${url}`);

beforeAll(async () => {
  await Cluster.up(1, { ...longLease, system: 'ha', storage: true, binds: [proxy, mirror] }, lab);
  await mirrorDebian(lab, mirror, debs);
  await putFiles(lab, 1, {
    '/root/wheels.py': makeWheels,
    '/root/notes/pyproject.toml': '[project]\nname = "notes"\ndependencies = ["Flask"]\n',
    '/root/notes/src/notes/__init__.py': flaskApplication,
    '/root/shop/go.mod': 'module example.org/shop\n\ngo 1.22\n',
    '/root/shop/cmd/web/main.go': goProgram,
    '/root/shop/static/index.html': 'from Go',
  });
  await sh(`apt-get -q update; DEBIAN_FRONTEND=noninteractive apt-get -qy install ${debs}
    mkdir -p /opt/wheels; python3 wheels.py ${modules}
    musterctl apply --yes --project proxy ${proxy}
    musterctl env set notes PIP_NO_INDEX=1 PIP_FIND_LINKS=/opt/wheels`);
});

afterAll(async () => {
  await lab.down();
  rmSync(mirror, { recursive: true });
});

test("Flask's SQLite files, in the instance folder and beside the code, survive a deploy", async () => {
  await sh('cd notes; musterctl new --host notes.test; musterctl apply --yes units');
  expect(await get('notes.test/visit')).toBe('first [1, 1]');

  await sh('cd notes; sed -i s/first/second/ src/notes/__init__.py; musterctl apply --yes units');
  expect(await get('notes.test/visit')).toBe('second [2, 2]');
});

test('a machine builds a Go module, whose program finds its files', async () => {
  await sh('cd shop; musterctl new --host shop.test; musterctl apply --yes units');

  expect(await get('shop.test/')).toBe('from Go');
});
