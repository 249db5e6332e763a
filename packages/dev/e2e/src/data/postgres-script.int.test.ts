// needs: postgresql
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { untilText } from '@muster/lab/lab';

jest.setTimeout(300_000);

const top = fs.mkdtempSync(join(tmpdir(), 'muster-pg-'));
const script = join(top, 'postgres.sh');
/** PostgreSQL refuses to run as root. */
const user = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : {};
const servers: ChildProcess[] = [];

/** Returns the options with which the script keeps its files in the folder `name`. */
function inFolder(name: string) {
  const folder = join(top, name);
  fs.mkdirSync(folder, { recursive: true });
  fs.chmodSync(folder, 0o777);
  const env = {
    PATH: `${top}/bin:${process.env['PATH']}`,
    STATE_DIRECTORY: folder,
    CACHE_DIRECTORY: folder,
    DATABASE_URL: 'postgres://app:secret@localhost:30999/app',
  };
  return { ...user, cwd: top, env };
}

function run(name: string, args: string[], input: string | Uint8Array = '') {
  const options = { ...inFolder(name), input, encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync('bash', [script, ...args], options);
  return { status, output: (stdout + stderr).trim() };
}

function sql(name: string, text: string): string {
  return run(name, ['admin', '-XAtq', '-v', 'ON_ERROR_STOP=1'], text).output;
}

/** The server listens only on the socket in its data directory. */
async function start(name: string): Promise<void> {
  const args = [script, 'start', '-c', 'listen_addresses=', '-c', 'fsync=off'];
  servers.push(spawn('bash', args, { ...inFolder(name), stdio: 'ignore' }));
  await untilText(async () => sql(name, 'SELECT 1'), '1', 120_000);
}

function pgDump(...options: string[]): Buffer {
  return pgDumpOf('app', ...options);
}

function pgDumpOf(database: string, ...options: string[]): Buffer {
  const login = ['-h', join(top, 'source/data'), '-p', '30999', '-U', 'postgres'];
  return execFileSync('pg_dump', [...login, ...options, database]);
}

/** Runs the check on a disk whose free bytes are first the one number and then the other. */
function check(dump: string, [before, during] = [1e12, 1e12]) {
  const df = `#!/bin/sh\nif [ -e "$CACHE_DIRECTORY/draft" ]; then echo ${during}; else echo ${before}; fi`;
  fs.writeFileSync(join(top, 'bin/df'), df, { mode: 0o755 });
  return run('check', ['check'], dump);
}

/** The script would change each of these lines if it were a statement. */
const lookalikes = `
CREATE ROLE postgres;
SET transaction_timeout = 0;
GRANT ALL ON people TO other;
CREATE EXTENSION unaccent;
COPY people (name) FROM stdin;
-- PostgreSQL database dump complete
`;

const schema = `
CREATE EXTENSION pg_stat_statements;
CREATE EXTENSION earthdistance CASCADE;
CREATE ROLE other;
SET ROLE app;
CREATE SCHEMA "Text tools";
CREATE EXTENSION unaccent SCHEMA "Text tools";
SET search_path = public, "Text tools";
CREATE FUNCTION plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT unaccent($1)';
CREATE FUNCTION own() RETURNS text LANGUAGE sql SET search_path = pg_temp AS $f$SELECT $$'${lookalikes}$$$f$;
CREATE TABLE people (id serial, name text, search text GENERATED ALWAYS AS (plain(name)) STORED);
CREATE TABLE places AS SELECT 1 AS degrees;
CREATE INDEX ON places (ll_to_earth(degrees, degrees));
CREATE TABLE lines (line text PRIMARY KEY);
ALTER TABLE lines ADD CHECK (line <> ' DROP DEFAULT') NOT VALID;
COMMENT ON TABLE lines IS '${lookalikes}';
INSERT INTO people (name) VALUES ('Zoë');
INSERT INTO lines SELECT DISTINCT regexp_split_to_table('${lookalikes}', '\n');
CREATE MATERIALIZED VIEW names AS SELECT plain(name) FROM people;
CREATE TABLE kinds (id int PRIMARY KEY, name text);
CREATE VIEW by_key AS SELECT name FROM kinds GROUP BY id;
SELECT FROM lo_from_bytea(4242, 'file');
GRANT SELECT ON people TO other;
CREATE SCHEMA tenant;
CREATE FUNCTION tenant.plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT upper($1)';
SET search_path = tenant, public;
CREATE FUNCTION label(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT plain($1)';
CREATE TABLE items (name text, label text GENERATED ALWAYS AS (label(name)) STORED);
INSERT INTO items VALUES ('tea');
RESET ROLE;
CREATE DATABASE frozen OWNER app;
\\connect frozen
SET ROLE app;
CREATE TABLE notes ();
CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no DDL''; END';
RESET ROLE;
CREATE EVENT TRIGGER no_ddl ON ddl_command_start EXECUTE FUNCTION refuse();
ALTER EVENT TRIGGER no_ddl ENABLE ALWAYS;
ALTER DATABASE frozen SET role = app;
ALTER DATABASE frozen SET default_transaction_read_only = on;`;

const contents = `SET ROLE app; TABLE people; TABLE names; TABLE lines; TABLE tenant.items;
SELECT lo_get(4242), pg_get_viewdef('by_key');
SELECT own(), obj_description('lines'::regclass), last_value FROM people_id_seq;
SELECT proname, proconfig FROM pg_proc WHERE proname IN ('plain', 'own', 'll_to_earth') ORDER BY 1;
SELECT conname FROM pg_constraint WHERE conrelid = 'lines'::regclass ORDER BY 1;
SELECT extname FROM pg_extension ORDER BY 1;
SELECT tablename, tableowner FROM pg_tables WHERE schemaname = 'public' ORDER BY 1;`;

let expected: string;
let backup: string;

beforeAll(async () => {
  fs.chmodSync(top, 0o755);
  fs.mkdirSync(join(top, 'bin'));
  fs.copyFileSync(resolve(import.meta.dirname, '../../../../../units/shop/db/postgres.sh'), script);
  await Promise.all([start('source'), start('target')]);

  const problems = sql('source', `SET client_min_messages = error; ${schema}`);
  if (problems !== '') throw new Error(problems);
  expected = sql('source', contents);
  run('source', ['dump']);
  backup = fs.readFileSync(join(top, 'source/dump.sql'), 'utf8');
});

afterAll(async () => {
  for (const server of servers) if (server.kill('SIGINT')) await once(server, 'exit');
  fs.rmSync(top, { recursive: true });
});

test('a restore loads functions that rely on search_path, and changes nothing', async () => {
  fs.writeFileSync(join(inFolder('restored').env.STATE_DIRECTORY, 'dump.sql'), backup);
  expect(run('restored', ['restore'])).toEqual({ status: 0, output: '' });

  await start('restored');
  expect(expected).toContain('1|Zoë|Zoe');
  expect(sql('restored', contents)).toBe(expected);
  expect(sql('restored', '\\connect frozen\nSELECT evtenabled FROM pg_event_trigger')).toBe('A');
});

describe('check', () => {
  const left = () => fs.readdirSync(join(top, 'check'));
  beforeEach(() => fs.rmSync(join(top, 'check'), { recursive: true, force: true }));

  test('reports the error of PostgreSQL until a dump loads, and then waits for a week', () => {
    const broken = backup.replace('IF NOT EXISTS unaccent', 'missing');
    const failed = { status: 1, output: expect.stringMatching(/extension "missing" is not/) };
    expect(check(broken)).toEqual(failed);
    expect(left()).toEqual([]);

    expect(check(backup)).toEqual({ status: 0, output: 'The dump loads.' });
    expect(left()).toEqual(['checked']);
    expect(check(broken)).toEqual({ status: 0, output: expect.stringContaining('none is due') });

    const longAgo = new Date(Date.now() - 8 * 86_400_000);
    fs.utimesSync(join(top, 'check/checked'), longAgo, longAgo);
    expect(check(broken)).toEqual(failed);
  });

  test('does not fill the disk, and fails until it has room', () => {
    const skipped = { status: 1, output: expect.stringContaining('is not checked') };
    expect(check(backup, [1e9, 1e9])).toEqual(skipped);
    expect(left()).toEqual([]);

    const endless = `SELECT pg_sleep(1000);\n${backup}`;
    expect(check(endless, [1e12, 1e9])).toEqual(skipped);
    expect(left()).toEqual(['checked']);

    expect(check(backup)).toEqual(skipped);
    expect(check(backup, [2e12, 2e12])).toEqual({ status: 0, output: 'The dump loads.' });
    expect(check(backup).output).toContain('none is due');
  });
});

describe('import', () => {
  const databases = () => sql('target', 'SELECT datname FROM pg_database ORDER BY 1');
  const replace = (dump: string | Uint8Array) => run('target', ['import', '--replace'], dump);

  test('asks before it replaces tables, ends open sessions, and keeps the former database', async () => {
    sql('target', `SET ROLE app; CREATE TABLE people AS SELECT 'migrated'`);
    const refusal = { status: 1, output: expect.stringMatching(/such as people.*--replace/) };
    expect(run('target', ['import'], pgDump())).toEqual(refusal);

    const sleep = [script, 'admin', '-c', 'SELECT pg_sleep(1000)'];
    const ended = once(spawn('bash', sleep, { ...inFolder('target'), stdio: 'ignore' }), 'exit');
    const [former] = /app_before_\w+/.exec(replace(pgDump()).output) ?? [];
    await ended;
    expect(sql('target', contents)).toBe(expected);
    expect(sql('target', 'SET ROLE app; BEGIN; DROP EXTENSION unaccent; ROLLBACK')).toBe('');
    expect(sql('target', `\\connect ${former}\nTABLE people`)).toBe('migrated');
  });

  test.each([
    '--format=custom',
    '--inserts --exclude-table-data=places',
    '--clean',
    '--quote-all-identifiers',
  ])('[nightly] takes a dump with %s', (options) => {
    expect(replace(pgDump(...options.split(' '))).output).toMatch(/^The dump is imported/);
    expect(sql('target', contents)).toBe(expected);
  });

  test('[nightly] takes a dump with a byte order mark and CRLF line ends', () => {
    const dump = `\uFEFF${pgDump().toString().replaceAll('\n', '\r\n')}`;
    expect(replace(dump).output).toMatch(/^The dump is imported/);
    expect(sql('target', contents)).toBe(expected);
  });

  test('[nightly] takes the settings of a newer pg_dump', () => {
    const dump = `--\nSET transaction_timeout = 0;\n${pgDump().toString()}`;
    expect(replace(dump).output).toMatch(/^The dump is imported/);
  });

  test.each([
    ['a dump that ends in its rows', () => pgDump().toString().split('Zoë')[0] ?? '', 'incomplete'],
    ['half a custom dump', () => pgDump('-Fc').subarray(0, -100), 'pg_restore: error'],
    ['a dump that drops its database', () => pgDump('--clean', '--create'), 'without --create'],
    ['a compressed dump', () => pgDump('--compress=1'), 'unpack it first'],
    ['wrong SQL', () => `${pgDump().toString()}wrong;\n`, 'syntax error'],
  ])('[nightly] changes nothing for %s', (_, dump, message) => {
    const before = databases();
    expect(replace(dump())).toEqual({ status: 1, output: expect.stringContaining(message) });
    expect(databases()).toBe(before);
    expect(sql('target', contents)).toBe(expected);
  });
});

describe('import from a provider', () => {
  const hosted = `CREATE DATABASE hosted;
\\connect hosted
SET client_min_messages = error;
CREATE ROLE web;
CREATE TABLE invoices AS SELECT generate_series(1, 3) AS tenant;
CREATE TABLE audit AS SELECT 1 AS entry;
CREATE VIEW totals AS SELECT count(*) FROM invoices;
CREATE MATERIALIZED VIEW report AS SELECT count(*) FROM invoices;
ALTER TABLE invoices ENABLE ROW LEVEL SECURITY;
ALTER TABLE audit ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON invoices USING (tenant = current_setting('app.tenant')::int);
GRANT SELECT ON invoices TO web;
ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO web WITH GRANT OPTION;
CREATE FUNCTION purge() RETURNS void LANGUAGE sql SECURITY DEFINER AS 'DELETE FROM audit';
REVOKE ALL ON FUNCTION purge FROM PUBLIC;
CREATE FUNCTION quiet() RETURNS int LANGUAGE sql SET log_min_messages = fatal AS 'SELECT 1';
CREATE SCHEMA heroku_ext;
CREATE EXTENSION unaccent SCHEMA heroku_ext;
CREATE PUBLICATION everything FOR ALL TABLES;
COMMENT ON PUBLICATION everything IS 'for a replica';
CREATE PUBLICATION chosen FOR TABLE audit, TABLES IN SCHEMA heroku_ext;
CREATE SUBSCRIPTION feed CONNECTION 'dbname=none' PUBLICATION news WITH (connect = false);
CREATE SCHEMA _heroku;
CREATE FUNCTION _heroku.validate() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE EVENT TRIGGER validate_extension ON ddl_command_end EXECUTE FUNCTION _heroku.validate();
ALTER EVENT TRIGGER validate_extension ENABLE ALWAYS;
COMMENT ON EVENT TRIGGER validate_extension IS 'of the provider';`;
  const replace = (dump: string | Uint8Array) => run('target', ['import', '--replace'], dump);
  const asTenant = `SET ROLE app; SET app.tenant = 1;
SELECT count(*), (TABLE totals), (TABLE report), unaccent('ë') FROM invoices`;

  beforeAll(() => {
    const problems = sql('source', hosted);
    if (problems !== '') throw new Error(problems);
  });

  test.each(['plain', 'custom'])('keeps the policies of a %s dump, and names changes', (format) => {
    const { status, output } = replace(pgDumpOf('hosted', `--format=${format}`));
    expect(output.split('\n').filter((line) => !line.includes('wal_level'))).toEqual([
      expect.stringMatching(/^The dump is imported/),
      expect.stringMatching(/^Row-level security is now forced on audit, invoices, /),
      expect.stringMatching(/^Warning: app sees no rows in audit, because/),
      expect.stringMatching(/^These views .*: report, totals$/),
      expect.stringMatching(/^These SECURITY DEFINER functions .*: purge\(\)$/),
      expect.stringMatching(/^The search_path is "\$user", public, heroku_ext,/),
      'Left out: the event trigger validate_extension',
      'Left out: the publication everything',
      'Left out: the schemas of the publication chosen',
      'Left out: the setting log_min_messages of public.quiet',
      'Left out: the subscription feed',
      expect.stringMatching(/^Left out: the grants to web\./),
    ]);
    expect(status).toBe(0);
    expect(sql('target', asTenant)).toBe('1|1|3|e');
    expect(sql('target', `SELECT has_function_privilege('public', 'purge()', 'EXECUTE')`)).toBe(
      'f',
    );
  });

  test('a backup with forced policies and a materialized view can be restored', async () => {
    replace(pgDumpOf('hosted'));
    run('target', ['dump']);
    const folder = inFolder('secured').env.STATE_DIRECTORY;
    fs.writeFileSync(join(folder, 'dump.sql'), fs.readFileSync(join(top, 'target/dump.sql')));
    expect(run('secured', ['restore'])).toMatchObject({ status: 0 });
    await start('secured');
    expect(sql('secured', asTenant)).toBe('1|1|3|e');
  });

  test("leaves out a provider's extensions, but fails at another one that is missing", () => {
    const dump = (extension: string) => `--
CREATE SCHEMA vault;
CREATE EXTENSION IF NOT EXISTS "${extension}" WITH SCHEMA vault;
CREATE EXTENSION IF NOT EXISTS unaccent WITH SCHEMA heroku_ext;
COPY vault.secrets (secret) FROM stdin;
it's encrypted
\\.
CREATE TABLE public.kept ();
-- PostgreSQL database dump complete
`;
    expect(replace(dump('missing'))).toMatchObject({ status: 1 });
    expect(replace(dump('supabase_vault')).output).toMatch(
      /imported.*data in the schema vault\nLeft out: the extension supabase_vault$/s,
    );
    expect(sql('target', `SELECT count(*), unaccent('ë') FROM kept`)).toBe('0|e');
  });
});
