// lab: 100 s, busy
// needs: root:ha rclone
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { PostgresLab } from '@muster/lab/fixtures/postgres';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import type { StorageServer } from '../data/storage-server.ts';
import { applyWithArchive, maintainArchive, startArchiveStorage } from './archived-lab.ts';

jest.setTimeout(900_000);

const lab = new Lab();
const test = sequenceIn(lab);
let pg: PostgresLab;
let storage: StorageServer;

beforeAll(async () => {
  pg = await PostgresLab.boot(lab, 3, longLease);
  storage = await startArchiveStorage(pg);
});
afterAll(async () => {
  await lab.down();
  await storage.close();
});

let afterDrop: string;

test('new, apply and set-url give an application a replicated database', async () => {
  await pg.sh(`musterctl new postgres; ${applyWithArchive}`);
  await pg.startUrlClients(['node']);
  const logins = `SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename ~ '_url$'`;
  expect(await untilText(() => pg.sql(logins), /./)).toBe('t');
});

test('a login needs TLS and its password, and the superuser needs the certificate', async () => {
  const said = await pg.sh(`. /run/credstore/shop-env; exec 2>&1
    for option in port=8432 password=wrong user=postgres; do
      psql "$DATABASE_URL&$option" -l || true
    done`);
  expect(said).toMatch(
    /no encryption.*authentication failed.*requires a valid client certificate/s,
  );
});

test('a dropped table comes back, and a newer login stays valid', async () => {
  expect(await maintainArchive(pg)).toContain('is up to date');
  // The archive knows the end of a backup only to the second.
  await pg.untilWritten(Date.now() + 1_000);
  await pg.sql(`SET ROLE shop; CREATE TABLE notes AS SELECT 'kept' AS note`);
  const before = await pg.sql('SELECT now()');
  await pg.sql(`DROP TABLE notes; CREATE TABLE later AS SELECT 'undone' AS note`);
  afterDrop = await pg.sql('SELECT now()');
  const url = await pg.sh('postgres/set-url --print shop');
  const said = await pg.sh(`postgres/restore --yes '${before}'`);
  expect(said).toContain('The archive is up to date');
  expect(said.match(/The old data are in/g)).toHaveLength(3);
  await pg.untilWritten();
  expect(await pg.sh(`psql ${url} -Atc "SELECT note, to_regclass('later') FROM notes"`)).toBe(
    'kept|',
  );
});

test('a restore needs a confirmation, and a time that the archive has [nightly]', async () => {
  for (const [words, message] of [
    ['latest </dev/null', 'say --yes'],
    ['--yes', 'usage: restore'],
    [`--yes '2020-01-01 12:00'`, 'is no time with a zone'],
    [`--yes '2020-01-01 12:00 UTC'`, 'reaches back only to'],
    [`--yes '2999-01-01 12:00+01'`, 'is in the future'],
  ])
    expect(await pg.sh(`! postgres/restore ${words} 2>&1`)).toContain(message);
});

test('an interrupted restore can be repeated, to a time that the first one has undone [nightly]', async () => {
  await pg.sh(`musterctl run pg-db@1 -- /srv/pg/env patronictl edit-config --force --pg work_mem=5MB
    printf '#!/bin/sh\\ncase $* in *install*) exit 255; esac; exec %s "$@"' "$(command -v musterctl)" |
      install -D /dev/stdin interrupting/musterctl`);
  const restore = `postgres/restore --yes '${afterDrop}' 2>&1`;
  expect(await pg.sh(`! PATH=/root/interrupting:$PATH ${restore}`)).toContain('Run it again');
  await pg.sh(restore);
  await pg.untilWritten();
  expect(await pg.sql(`SELECT note, current_setting('work_mem') FROM later`)).toBe('undone|5MB');
});
