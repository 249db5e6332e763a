import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import type { Application, Choices } from './application-files.ts';
import { readPythonPackages } from './python-requirements.ts';
import { readBinary } from './read-binary.ts';
import { readDjango } from './read-django.ts';
import { readPython } from './read-python.ts';

const before = process.cwd();
let root: string;

beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-new-'));
  process.chdir(root);
});

afterEach(() => {
  process.chdir(before);
  rmSync(root, { recursive: true });
});

function read(reader: typeof readPython, files: Files, more: Partial<Choices> = {}): Application {
  writeFiles(root, files);
  const lists = { databases: [], databaseVariables: [], workers: [], cronLines: [], jobs: [] };
  const flags = { build: true, force: false, hasPostgres: false };
  return reader({ stack: '', project: 'shop', host: 'shop.test', ...lists, ...flags, ...more });
}

describe('the packages of a Python application', () => {
  test.each([
    { 'requirements.txt': '-r deps/a.txt', 'deps/a.txt': '-r a.txt\nFlask>=3\nFlask_Login' },
    { 'pyproject.toml': `[project]\ndependencies = [\n "flask[a]", # "b"]\n 'flask-login',\n]\n` },
    { 'pyproject.toml': '[tool.poetry.dependencies]\nFlask = "3"\nflask_login = "1"\n[a]\nb = 1' },
    { 'pyproject.toml': 'project.dependencies = ["flask", """flask-login"""]' },
    {
      'pyproject.toml':
        '[ tool.poetry ]\ndependencies.flask = "3"\n[tool.poetry.dependencies.flask-login]\nversion = "1"',
    },
    {
      'pyproject.toml': '[tool.ruff]\n',
      Pipfile: '[packages]\r\nflask = "*"\r\nflask-login = "*"',
    },
  ])('are read from %j', (files) => {
    writeFiles(root, files);
    expect(readPythonPackages()?.names).toEqual(['flask', 'flask-login']);
  });

  test('are not guessed from a file that is not valid', () => {
    writeFiles(root, { 'pyproject.toml': '[project]\ndependencies = ["flask" "rq"]' });
    expect(readPythonPackages).toThrow('pyproject.toml is not valid TOML in line 2');

    writeFileSync('requirements.txt', 'Flask==3\r\n', 'utf16le');
    rmSync('pyproject.toml');
    expect(readPythonPackages).toThrow('requirements.txt is not text in UTF-8');
  });

  test('are read from UTF-16', () => {
    writeFileSync('requirements.txt', '\uFEFFFlask==3\r\nrq\r\n', 'utf16le');
    expect(readPythonPackages()?.names).toEqual(['flask', 'rq']);
  });
});

const host = '$${MUSTER_LISTEN_HOST:-0.0.0.0}';
const bind = `--bind [${host}]:$$PORT`;

describe('the stack python', () => {
  const flask = { 'requirements.txt': 'flask' };
  const fastApi = { 'requirements.txt': 'fastapi' };
  const object = 'app = Flask(__name__)\n';
  const factory = 'def create_app(config=None):\n    app = Flask(__name__)\n    return app\n';

  test.each<[Files, string, string]>([
    [{ ...flask, 'a.py': object, 'app.py': 'site = flask.Flask("a")' }, 'app:site', ''],
    [{ ...flask, 'shop/__init__.py': factory, 'run.py': 'app = create_app("a")' }, 'run:app', ''],
    [{ ...flask, 'src/shop/__init__.py': factory }, "'shop:create_app()'", '/src'],
    [{ ...flask, 'app.py': object, 'b.py': object, '.flaskenv': 'FLASK_APP=b.py' }, ' b:app', ''],
    [{ ...fastApi, 'app/main.py': 'app: FastAPI = FastAPI()' }, ' app.main:app', ''],
    [{ ...fastApi, 'a/main.py': 'import db\napp = FastAPI()', 'a/db.py': '' }, ' main:app', '/a'],
    [{ ...fastApi, 'src/a.py': 'from src import b\napp = FastAPI()' }, ' src.a:app', ''],
    [{ ...fastApi, 'a.py': 'def make() -> FastAPI:\n  return FastAPI()' }, '--factory a:make', ''],
    [{ ...fastApi, 'pyproject.toml': '[tool.fastapi]\nentrypoint = "a.b:c"' }, ' a.b:c', ''],
    [{ ...flask, 'app.py': object, Procfile: 'web: flask run' }, 'gunicorn --bind', ''],
    [{ ...flask, Procfile: 'web: poetry run gunicorn a:b' }, `"gunicorn ${bind} a:b"`, ''],
    [{ ...flask, Procfile: 'web: gunicorn -b :$PORT a:b' }, `gunicorn -b [${host}]:$$PORT a:b`, ''],
    [{ ...flask, Procfile: 'web: gunicorn -c own.py a:b' }, '"gunicorn -c own.py a:b"', ''],
    [{ ...flask, 'app.py': object }, `gunicorn ${bind} --workers`, ''],
    [{ ...fastApi, 'app.py': 'app = FastAPI()' }, `--host ${host} --port`, ''],
  ])('%j is served with %s', (files, command, importFolder) => {
    const { values, warnings } = read(readPython, files);
    expect(values).toMatchObject({ start: expect.stringContaining(command), importFolder });
    expect(warnings).toEqual([]);
  });

  test.each([
    ['uvicorn a:b --host "0.0.0.0"', `--host \\"${host}\\"`],
    ['gunicorn -b0.0.0.0:$PORT a:b', `-b[${host}]:`],
    ['python -c 1 && .venv/bin/gunicorn a:b', `bin/gunicorn ${bind} a:b`],
    ['echo starting gunicorn now; exec gunicorn a:b', `gunicorn now; exec gunicorn ${bind} a:b`],
    ['python app.py --bind 0.0.0.0:$PORT', '--bind 0.0.0.0:'],
    ['bin/start-nginx gunicorn a:b', 'gunicorn a:b'],
  ])('changes only the address of a known server in %s', (start, expected) => {
    expect(read(readPython, flask, { start }).values['start']).toContain(expected);
  });

  test('leaves the address of gunicorn.conf.py alone', () => {
    const files = { ...flask, 'gunicorn.conf.py': 'bind = "unix:/tmp/a"' };
    expect(read(readPython, files, { start: 'gunicorn a:b' }).values['start']).toBe(
      'sh -c "gunicorn a:b"',
    );
  });

  test('starts the server as a module without a build', () => {
    const { values } = read(readPython, flask, { build: false, start: 'python a; gunicorn a:b' });
    expect(values['start']).toBe(`sh -c "python3 a; python3 -m gunicorn ${bind} a:b"`);
  });

  test('refuses code in which it finds no application', () => {
    const files = { ...flask, 'a.py': `# ${object}`, 'tests/b.py': object };
    expect(() => read(readPython, files)).toThrow('found no Flask application');
  });

  test.each([
    ['uvicorn a:app', 'only on 127.0.0.1 and on a fixed port'],
    ['uvicorn a:app --port $PORT', 'only on 127.0.0.1,'],
    ['python -m uvicorn a:app --host 0.0.0.0 --port 8000', 'listens on a fixed port'],
    ['gunicorn -b 127.0.0.1:$PORT a:app', 'only on 127.0.0.1,'],
    ['python a.py', 'only on 127.0.0.1 and on a fixed port'],
  ])('warns that "%s" cannot be reached', (command, fault) => {
    const { warnings } = read(readPython, {
      ...flask,
      Procfile: `web: ${command}`,
      'a.py': 'app.run()',
    });
    expect(warnings).toEqual([expect.stringContaining(fault)]);
  });

  test.each<[Files, string | undefined]>([
    [{ 'a.py': 'app = FastAPI()' }, '/openapi.json'],
    [{ 'a.py': 'app = FastAPI(openapi_url=None)\n@app.get("/")\ndef a(): 1' }, '/'],
    [
      { 'a.py': `${object}@app.route("/")\n@login\ndef a(): 1`, 'static/a.css': '' },
      '/static/a.css',
    ],
    [{ 'a.py': `${object}@app.route("/up", methods=["POST"])\ndef a(): 1` }, undefined],
  ])('checks %j at %s', (files, check) => {
    expect(read(readPython, files, { start: 'a' }).values['check']).toBe(check);
  });

  const withSqlite = { ...fastApi, 'a.py': 'app = FastAPI()\nurl = "sqlite:///./data/a.db"' };

  test('keeps SQLite in the state directory, and migrates it there', () => {
    expect(read(readPython, withSqlite, { migrate: 'up' }).values).toMatchObject({
      sticky: true,
      migrate: undefined,
      migrateAtStart: 'sh -c up',
      dataLinks: '    mkdir -p data; ln -sfT /var/lib/shop-data/data-a.db data/a.db',
    });
  });

  test('warns of a program that would ignore its PostgreSQL', () => {
    const { warnings } = read(readPython, withSqlite, { hasPostgres: true });
    expect(warnings).toEqual([expect.stringContaining('Let it read DATABASE_URL')]);
  });
});

describe('the stack django', () => {
  const django = {
    'manage.py': 'setdefault("DJANGO_SETTINGS_MODULE", "a.settings")',
    'a/wsgi.py': '',
  };

  test.each([
    ['path("admin/", admin.site.urls)', '/admin/login/'],
    ["path('staff/', admin.site.urls)", '/staff/login/'],
    ['# path("admin/", admin.site.urls)', undefined],
  ])('checks a project with %s at %s', (urls, check) => {
    expect(read(readDjango, { ...django, 'a/urls.py': urls }).values['check']).toBe(check);
  });

  test.each([
    ['gunicorn a.wsgi', `sh -c "gunicorn ${bind} a.wsgi"`],
    ['python manage.py runserver', undefined],
  ])('turns "web: %s" into %s', (command, start) => {
    expect(read(readDjango, { ...django, Procfile: `web: ${command}` }).values['start']).toBe(
      start,
    );
  });
});

describe('the stack binary', () => {
  const main = 'package main\nfunc main() {}\n';
  const module = { 'go.mod': 'module example.org/store/v2\ngo 1.22\n' };
  const two = { 'cmd/api/main.go': main, 'cmd/tool/main.go': main };

  test.each<[Files, string, string]>([
    [{ 'main.go': main, ...two }, 'bin/store', 'store=.'],
    [{ 'cmd/main.go': main, 'gen.go': `//go:build ignore\n${main}` }, 'bin/cmd', 'cmd=./cmd'],
    [{ ...two, Procfile: 'web: api -v' }, '"bin/api -v"', 'api=./cmd/api'],
    [{ ...two, Procfile: 'web: go run ./cmd/api/main.go' }, 'bin/api', 'api=./cmd/api'],
    [{ 'main.go': main, Procfile: 'web: ./out serve' }, '"bin/out serve"', 'out=.'],
    [{ 'main.go': main, Procfile: 'web: bin/up', 'bin/up': '#!/bin/sh' }, 'bin/up', 'store=.'],
  ])('%j runs %s', (files, command, programs) => {
    const { values } = read(readBinary, { ...module, ...files });
    expect(values).toMatchObject({ start: `sh -c ${command}`, programs });
  });

  test('asks which of several programs serves, and also builds that of the migration', () => {
    expect(() => read(readBinary, { ...module, ...two })).toThrow(
      '--start bin/api, --start bin/tool',
    );
    const { values } = read(readBinary, {}, { start: 'bin/api', migrate: 'tool up' });
    expect(values['programs']).toBe('api=./cmd/api tool=./cmd/tool');
  });

  test('names a fixed port', () => {
    const { warnings } = read(readBinary, { ...module, 'a.go': `${main}var a = ":8080"` });
    expect(warnings).toEqual([expect.stringContaining('a.go:3 has the fixed port 8080')]);
  });

  test('takes --start without a build', () => {
    const { values, parts } = read(readBinary, module, { build: false, start: 'dist/shop serve' });
    expect([values['start'], parts]).toEqual(['sh -c "./server serve"', []]);
  });
});
