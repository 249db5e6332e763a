// needs: unshare rsync
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { backupScript } from './backup-script.ts';
import { diskImageScript } from './disk-image-script.ts';
import { dataMoveScript } from './move-script.ts';
import type { DataMoveStep } from './move-script.ts';
import { dataRestoreScript } from './restore-script.ts';
import type { DataRestoreStep } from './restore-script.ts';

const db = '/var/lib/db';
const privateDb = '/var/lib/private/db';
/** The scripts see this directory's var/lib, run and machine ID, and prefer the programs in bin. */
let root: string;

const read = (path: string): string => fs.readFileSync(join(root, path), 'utf8');
const list = (path: string): string[] => fs.readdirSync(join(root, path));
const fakeProgram = (name: string, body: string): void =>
  write(`/bin/${name}`, `#!/bin/bash\n${body}\n`);

function write(path: string, text: string): void {
  fs.mkdirSync(dirname(join(root, path)), { recursive: true });
  fs.writeFileSync(join(root, path), text, { mode: 0o755 });
}

/** Returns the script's output. @throws {Error} with its error output */
function run(script: string, ...args: string[]): string {
  const enter = `mount --bind var/lib /var/lib
    mount --bind run /run
    mount --bind machine-id /etc/machine-id
    exec bash -c "$@"`;
  const { status, stdout, stderr } = spawnSync(
    'unshare',
    ['--map-root-user', '--mount', 'sh', '-ec', enter, 'sh', script, 'muster', ...args],
    {
      cwd: root,
      encoding: 'utf8',
      env: {
        PATH: `${root}/bin:${process.env['PATH']}`,
        RESTIC_REPOSITORY: 'fake:backups/',
        RESTIC_PASSWORD: 'secret',
        MUSTER_SERVICES: '',
        MUSTER_JOBS: '',
      },
    },
  );
  if (status !== 0) throw new Error(`status ${status}: ${stderr}`);
  return stdout;
}

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'muster-test-data-'));
  for (const path of ['var/lib', 'run']) fs.mkdirSync(join(root, path), { recursive: true });
  write('/machine-id', 'a'.repeat(32));
  // The real one would wait for everything that other tests have written.
  fakeProgram('sync', 'true');
});
afterEach(() => fs.rmSync(root, { recursive: true }));

describe('move', () => {
  const move = (step: DataMoveStep, ...args: string[]): string =>
    run(dataMoveScript, 'm1', step, ...args);

  function installCopy(): void {
    move('stage', '1', db);
    write('/var/lib/.muster-move-db/data/file', 'copied');
    const digest = move('digest-staged', db);
    move('install', db);
    move('assert-installed', db);
    expect(move('digest', db)).toBe(digest);
  }

  test('finds the data of a dynamic user, and skips a missing directory', () => {
    write(`${privateDb}/file`, 'data');
    fs.symlinkSync('private/db', join(root, db));
    expect(move('locate', db, '/var/lib/none')).toMatch(/^\d+\t\d+\t0\t\/var\/lib\/private\/db\n$/);
  });

  test('refuses data in two places, and a link to elsewhere', () => {
    write(`${db}/file`, 'one');
    write(`${privateDb}/file`, 'two');
    fs.symlinkSync('db', join(root, '/var/lib/link'));
    expect(() => move('locate', db)).toThrow(`both ${db} and ${privateDb} exist`);
    expect(() => move('locate', '/var/lib/link')).toThrow('is a symbolic link');
  });

  test('never installs over data', () => {
    write(`${db}/file`, 'precious');
    expect(() => move('assert-vacant', db)).toThrow('already has data');
    expect(installCopy).toThrow('not empty');
    expect(() => move('assert-installed', db)).toThrow('was not copied to the end');
    move('discard', db);
    expect(read(`${db}/file`)).toBe('precious');
  });

  test('discards an installed copy only if nothing has changed it', () => {
    installCopy();
    move('discard', db);
    expect(list('/var/lib')).toEqual(['private']);
    installCopy();
    write(`${db}/file`, 'newer');
    move('discard', db);
    expect(read(`${db}/file`)).toBe('newer');
  });

  test('retires the source only if nothing has written to it, and can do so twice', () => {
    write(`${db}/file`, 'old');
    move('remember', db);
    move('assert-unchanged', db);
    write(`${db}/file`, 'newer');
    expect(() => move('assert-unchanged', db)).toThrow('something has written');
    expect(() => move('retire', db)).toThrow('the units stopped; the copy lacks that');
    move('remember', db);
    move('retire', db);
    move('retire', db);
    expect(list('/var/lib')).toEqual(['db.moved-m1']);
    expect(read(`${db}.moved-m1/file`)).toBe('newer');
  });
});

describe('restore', () => {
  const restore = (step: DataRestoreStep, ...args: string[]): string =>
    run(dataRestoreScript, 'r1', step, ...args);

  test('installs the download, and keeps the replaced data', () => {
    fakeProgram('restic', 'mkdir -p "$5$7" && printf %s "$RESTIC_REPOSITORY $8" >"$5$7/file"');
    write(`${db}/file`, 'old');
    restore('prepare', '1', '1', db);
    restore('download', 'db.service', 'abcd', privateDb, db, '0', '1', 'whole');
    expect(restore('set-aside', db)).toBe(`${db}.replaced-r1\n`);
    restore('install', db);
    expect(read(`${db}/file`)).toBe('fake:backups/db.service abcd');
    expect(read(`${db}.replaced-r1/file`)).toBe('old');
    expect(list('/var/lib')).toEqual(['db', 'db.replaced-r1', 'private']);
  });

  test('keeps the replaced data of a volume outside it', () => {
    const storage = '/var/lib/containers/storage';
    write(`${storage}/volumes/db/_data/file`, 'old');
    restore('set-aside', `${storage}/volumes/db/_data`);
    expect(read(`${storage}/db.replaced-r1/file`)).toBe('old');
    expect(list(`${storage}/volumes/db/_data`)).toEqual([]);
  });

  test('measures the free space without the option -m, which the df of uutils lacks', () => {
    fakeProgram('df', '[[ $1 == -B1M ]] && printf "Avail\\n  600\\n"');
    expect(() => restore('prepare', `${100 * 1024}`, `${100 * 1024}`, db)).toThrow('lacks 12 MiB');
  });
});

describe('backup', () => {
  /** Backs up with a restic whose copies end with these statuses, one after the other. */
  function backUp(...statuses: number[]): string {
    fakeProgram(
      'restic',
      `echo "$*" >>/run/calls
      statuses=(- ${statuses.join(' ')})
      if [[ $1 == snapshots ]]; then printf '[{"tags":["%s"],"id":"0123456789"}]' "$6"; fi
      if [[ $1 == backup ]]; then exit "\${statuses[$(grep -c ^backup /run/calls)]}"; fi`,
    );
    return run(backupScript, 'cluster', 'db.service', 'live', db, '/var/lib/none');
  }

  test('repeats an incomplete copy, and marks only the last one as complete', () => {
    write(`${db}/file`, 'data');
    expect(backUp(3, 0)).toContain('db.service is backed up as the snapshot 01234567.');
    const calls = read('/run/calls');
    const drafts = [...new Set(calls.match(/(?<=draft,)\d+(?= \/var\/lib\/db$)/gm))];
    expect(drafts).toHaveLength(2);
    expect(calls.match(/(?<=^tag .*--tag )\d+/gm)).toEqual([drafts[1]]);
  });

  test.each([[[1]], [[3, 1]], [[3, 3, 3]]])('expires nothing after the statuses %j', (statuses) => {
    write(`${db}/file`, 'data');
    expect(() => backUp(...statuses)).toThrow('status 1');
    expect(read('/run/calls').match(/^\w+/gm)).toEqual(['unlock', ...statuses.map(() => 'backup')]);
  });

  test('refuses an empty directory', () => {
    fs.mkdirSync(join(root, db));
    expect(() => backUp(0)).toThrow('has no data on this machine');
  });
});

test('no disk image is created under a running unit, or over data', () => {
  const mount = (isRunning: boolean): string =>
    run(diskImageScript, 'mount', db, `${2 ** 25}`, `${isRunning}`);
  expect(() => mount(true)).toThrow('its directory is in use');
  write(`${privateDb}/file`, 'data');
  expect(() => mount(false)).toThrow(`${privateDb} already has data`);
  expect(list('/var/lib')).toEqual(['private']);
});
