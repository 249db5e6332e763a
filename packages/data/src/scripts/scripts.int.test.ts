// needs: unshare rsync restic
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir, uptime } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { removeProjectScript } from '../machine/remove-project-data.ts';
import { parseSnapshots } from '../operations/snapshots.ts';
import { backupScript } from './backup-script.ts';
import { diskImageScript } from './disk-image-script.ts';
import { dataMoveScript } from './move-script.ts';
import type { DataMoveStep } from './move-script.ts';
import { dataRestoreScript } from './restore-script.ts';
import type { DataRestoreStep } from './restore-script.ts';

const db = '/var/lib/db';
const record = '/var/lib/.muster-backups/db.service';
const privateDb = '/var/lib/private/db';
/** The scripts see this directory's var/lib, run and machine ID, and prefer the programs in bin. */
let root: string;
let variables: Record<string, string>;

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
    mount --bind var/cache /var/cache
    mount --bind var/log /var/log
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
        ...variables,
      },
    },
  );
  if (status !== 0) throw new Error(`status ${status}: ${stderr}`);
  return stdout;
}

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'muster-test-data-'));
  variables = {};
  for (const path of ['var/lib', 'var/cache', 'var/log', 'run'])
    fs.mkdirSync(join(root, path), { recursive: true });
  write('/machine-id', 'a'.repeat(32));
  // The real one would wait for everything that other tests have written.
  fakeProgram('sync', 'true');
});
afterEach(() => fs.rmSync(root, { recursive: true }));

test('the removal of a project spares similar names and the targets of links', () => {
  const own = ['pr7-shop', 'pr7-shop-db', 'pr7-shop.moved-1a', 'pr7-shop.replaced-1a'];
  const others = ['pr7-shop.com', 'pr7-shopping', 'shop'];
  for (const name of [...own, ...others]) write(`/var/lib/${name}/file`, name);
  for (const link of ['pr7-shop-link', 'pr7-shop-db/link'])
    fs.symlinkSync('/var/lib/shop', join(root, 'var/lib', link));
  fakeProgram(
    'systemctl',
    `for unit in pr7-shop{,-db,.com}.service; do
      for pattern; do if [[ $unit == $pattern ]]; then echo "$unit"; fi; done
    done`,
  );
  expect(run(removeProjectScript, 'pr7-shop')).toBe('pr7-shop.service\npr7-shop-db.service\n');
  expect(list('/var/lib')).toEqual(others);
  expect(read('/var/lib/shop/file')).toBe('shop');
});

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

  test('gives retired data their name back, but never over other data', () => {
    write(`${db}/file`, 'old');
    move('retire', db);
    move('assert-kept', db);
    write(`${db}/file`, 'other');
    expect(() => move('put-back', db)).toThrow('not empty');

    fs.rmSync(join(root, db, 'file'));
    move('put-back', db);
    move('put-back', db);
    expect(read(`${db}/file`)).toBe('old');

    fs.rmSync(join(root, db), { recursive: true });
    expect(() => move('assert-kept', db)).toThrow(`${db}.moved-m1 is gone`);
  });

  test('refuses data that have vanished, but not a directory that its unit has emptied', () => {
    const marker = '/var/lib/.muster-started/db.service';
    write(marker, `1000.5 ${db}\n`);
    for (const path of [db, privateDb])
      fs.rmSync(join(root, path), { recursive: true, force: true });
    expect(() => move('locate', db)).toThrow(`the data in ${db} are missing`);
    fs.mkdirSync(join(root, db));
    expect(() => move('locate', db)).toThrow(`the data in ${db} are missing`);
    write(marker, `${fs.statSync(join(root, db)).birthtimeMs} ${db}\n`);
    expect(move('locate', db)).toContain(db);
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

  test('names a directory that it cannot retire, and still fails after a late write', () => {
    const onReadOnlyDisk = `mount -o remount,bind,ro /var/lib\n${dataMoveScript}`;
    write(`${db}/file`, 'old');
    move('remember', db);
    expect(run(onReadOnlyDisk, 'm1', 'retire', db)).toBe(`${db}\n`);
    expect(read(`${db}/file`)).toBe('old');

    move('remember', db);
    write(`${db}/file`, 'newer');
    expect(() => run(onReadOnlyDisk, 'm1', 'retire', db)).toThrow('the copy lacks that');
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
    restore('sync', db);
    expect(read(`${db}/file`)).toBe('fake:backups/db.service abcd');
    expect(read(`${db}.replaced-r1/file`)).toBe('old');
    expect(list('/var/lib')).toEqual(['db', 'db.replaced-r1', 'private']);
  });

  const lines = (output: string): string[] => output.trimEnd().split('\n');

  test('puts the old data back after several attempts, and keeps those of each attempt', () => {
    write(`${privateDb}/file`, 'old');
    fs.symlinkSync('private/db', join(root, db));
    const identities = lines(restore('identify', 'db.service', db));
    for (const attempt of ['first', 'second']) {
      restore('set-aside', db);
      write(`${db}/file`, attempt);
    }

    expect(restore('put-back', ...identities)).toBe(`${db}.replaced-r1-2\n`);
    expect(restore('put-back', ...identities)).toBe('');
    expect(read(`${privateDb}/file`)).toBe('old');
    expect(list('/var/lib')).toEqual(['db.replaced-r1', 'db.replaced-r1-2', 'private']);
    expect(read(`${db}.replaced-r1-2/file`)).toBe('second');
  });

  test.each(['', '/file'])('changes nothing if the old data%s have been removed', (part) => {
    write(`${db}/file`, 'old');
    const identities = lines(restore('identify', 'db.service', db));
    restore('set-aside', db);
    write(`${db}/file`, 'new');
    fs.rmSync(join(root, `${db}.replaced-r1${part}`), { recursive: true });

    expect(() => restore('put-back', ...identities)).toThrow(`the old data of ${db} are gone`);
    expect(read(`${db}/file`)).toBe('new');
  });

  test("leaves a user's link alone when it puts the old data back", () => {
    fs.symlinkSync('/mnt/db', join(root, db));
    restore('put-back', ...lines(restore('identify', 'db.service', db)));
    expect(fs.readlinkSync(join(root, db))).toBe('/mnt/db');
  });

  test("finds no old data if one of the unit's directories has lost its own", () => {
    write('/var/lib/follower/file', 'data');
    write('/var/lib/.muster-started/db.service', `1 ${db}\n2 /var/lib/follower\n`);
    expect(restore('identify', 'db.service', db, '/var/lib/follower')).toBe('');

    write(`${privateDb}/file`, 'data');
    expect(restore('identify', 'db.service', db, '/var/lib/follower')).toMatch(/^\d/m);
  });

  test('finds no old data in an empty directory, or of a unit that waits for its data', () => {
    fs.mkdirSync(join(root, db));
    expect(restore('identify', 'db.service', db)).toBe(`none ${db}\nnone ${privateDb}\n`);

    write('/var/lib/.muster-disk-db', 'an empty image');
    write('/var/lib/.muster-started/db.service.waiting', '');
    expect(restore('identify', 'db.service', db)).toBe('');
  });

  test("a fingerprint changes with each write, but not with systemd's preparations", () => {
    const seen = new Set<string>();
    const count = (): number => seen.add(restore('fingerprint', db, '/var/lib/logs')).size;
    write(`${db}/file`, 'one');
    count();

    fs.mkdirSync(join(root, '/var/lib/private'));
    fs.mkdirSync(join(root, '/var/lib/logs'));
    fs.renameSync(join(root, db), join(root, privateDb));
    fs.symlinkSync('private/db', join(root, db));
    fs.chmodSync(join(root, db, 'file'), 0o600);
    expect(count()).toBe(1);

    write(`${db}/file`, 'two');
    expect(count()).toBe(2);
    write('/var/lib/logs/empty', '');
    expect(count()).toBe(3);
    fs.rmSync(join(root, db, 'file'));
    expect(count()).toBe(4);
  });

  test('says in its own words that there is no backup yet', () => {
    fakeProgram('restic', 'echo "Fatal: repository does not exist" >&2; exit 1');
    expect(() => restore('snapshots', 'db.service')).toThrow(
      /the storage has no backup of this unit.*location.*repository does not exist/,
    );
  });

  test('ends a download that makes no progress', () => {
    fakeProgram('sleep', '[[ $1 == 5 ]] || exec /bin/sleep "$1"');
    fakeProgram('restic', '[[ $2 != restore ]] || exec /bin/sleep 30');
    restore('prepare', '1', '1', db);
    expect(() => restore('download', 'db.service', 'abcd', db, db, '0', '1', 'partial')).toThrow(
      'no progress',
    );
  }, 60_000);

  test.each([
    ['b2:bucket', 'b2:bucket:/db.service'],
    ['b2:bucket:path', 'b2:bucket:path/db.service'],
    ['sftp:new:', 'sftp:new:db.service'],
    ['sftp:old:', 'sftp:old:/db.service'],
    ['sftp:new:/', 'sftp:new:/db.service'],
  ])('the repository in %s is %s', (location, expected) => {
    variables = { RESTIC_REPOSITORY: location };
    fakeProgram(
      'restic',
      `if [[ $2 == sftp:new:/* ]]; then echo 'Lstat: file does not exist' >&2; exit 1; fi
      printf %s "$RESTIC_REPOSITORY"`,
    );
    expect(restore('snapshots', 'db.service')).toBe(expected);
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
    fakeProgram('systemctl', 'echo BackupStop=no');
    expect(backUp(3, 0)).toContain('db.service is backed up as the snapshot 01234567.');
    const calls = read('/run/calls');
    const drafts = [...new Set(calls.match(/(?<=draft,)\d+(?= \/var\/lib\/db$)/gm))];
    expect(drafts).toHaveLength(2);
    expect(calls.match(/(?<=^tag .*--tag )\d+/gm)).toEqual([drafts[1]]);
  });

  test.each([[[1]], [[3, 1]], [[3, 3, 3]]])('expires nothing after the statuses %j', (statuses) => {
    write(`${db}/file`, 'data');
    fakeProgram('systemctl', 'echo BackupStop=no');
    expect(() => backUp(...statuses)).toThrow('status 1');
    expect(read('/run/calls').match(/^\w+/gm)).toEqual(['unlock', ...statuses.map(() => 'backup')]);
  });

  test.each([
    [0, /^check --no-lock --with-cache$/m],
    [1, /^check --no-lock --cache-dir \S+ --read-data-subset=[1-4]\/4$/m],
    [2, /^check --no-lock --cache-dir \S+ --read-data$/m],
  ])('reads the data that are due after %d weeks', (weeks, call) => {
    write(`${db}/file`, 'data');
    backUp(0);
    write(`${record}/verified-week`, `${Number(read(`${record}/verified-week`)) - weeks}`);
    write('/run/calls', '');
    backUp(0);
    expect(read('/run/calls')).toMatch(call);
  });

  /** Makes restic run these lines before it succeeds. */
  function backUpWith(lines: string, method = 'live'): string {
    write(`${db}/file`, 'data');
    write('/run/calls', '');
    fakeProgram(
      'restic',
      `echo "$*" >>/run/calls
      ${lines}
      if [[ $1 != snapshots ]]; then exit 0; fi
      printf '[{"tags":["%s"],"id":"0123456789"},{"time":0,"tags":["draft"],"id":"d"}]' "$6"`,
    );
    return run(backupScript, 'cluster', 'db.service', method, db);
  }

  test('only a check without the cache decides about damage, or ends a known fault', () => {
    const checks = () => read('/run/calls').match(/(?<=^check --no-lock )\S+/gm);
    backUpWith('');

    backUpWith(`[[ $3 != --with-cache ]] || { echo 'cannot read the cache' >&2; exit 1; }`);
    expect(checks()).toEqual(['--with-cache', '--cache-dir']);

    write(`${record}/verify-error`, 'cannot verify');
    backUpWith('');
    expect(checks()).toEqual(['--cache-dir']);

    write(`${record}/damaged`, '');
    expect(() => backUpWith('')).toThrow('is damaged');
  });

  test('a cached check keeps the request for a full one that arrives meanwhile', () => {
    backUpWith('');
    backUpWith(`[[ $1 != check ]] || rm ${record}/verified-week`);
    expect(list(record)).not.toContain('verified-week');
  });

  test.each([0, 1])('only warns if the storage refuses to delete (status %d)', (status) => {
    const output = backUpWith(
      `[[ $1 != forget ]] || { echo 'unable to remove' >&2; exit ${status}; }`,
    );
    expect(output).toMatch(/warning: .*append-only.*is backed up/s);
    expect(read('/run/calls')).not.toContain('--prune');
    expect(list(record)).toEqual([
      'backed-up',
      'files',
      'location',
      'snapshots',
      'tags',
      'verified-week',
    ]);
  });

  test('lists the snapshots even if the verification fails, and drops a list that it cannot renew', () => {
    const damage = `[[ $1 != check ]] || { echo 'repository contains errors' >&2; exit 1; }`;
    expect(() => backUpWith(damage)).toThrow('is damaged');
    expect(read(`${record}/snapshots`)).toContain('0123456789');
    expect(read(`${record}/files`)).toMatch(/^f [\d.]+ 4 \/var\/lib\/db\/file.$/);

    fs.rmSync(join(root, record, 'damaged'));
    expect(backUpWith(`[[ $* != 'snapshots --json --no-lock' ]] || exit 1`)).toContain('backed up');
    expect(list(record)).not.toContain('snapshots');
  });

  test('snapshots expire only with the clock that musterd trusts', () => {
    const bootTime = Math.round(Date.now() / 1000 - uptime());
    const expires = (trusted: number): boolean => {
      write('/run/muster/trusted-boot-time', `${trusted}\n`);
      backUpWith('');
      return read('/run/calls').includes('--keep-within');
    };
    const trusted = [bootTime, 0, bootTime - 7200, bootTime + 7200];
    expect(trusted.map(expires)).toEqual([true, false, false, false]);
  });

  test('any other failure to expire snapshots fails the job', () => {
    expect(() =>
      backUpWith(`[[ $1 != forget ]] || { echo 'Fatal: no space' >&2; exit 1; }`),
    ).toThrow('restic forget has failed');
  });

  describe('without a method', () => {
    const method = () => /method=(\w+)/.exec(read(`${record}/tags`))?.[1];
    /** Like the real one, this restic reads its excludes before it copies. */
    const whileCopying = (lines: string): string =>
      backUpWith(`[[ ! $* =~ --exclude-file=([^ ]+) ]] || cat "\${BASH_REMATCH[1]}"
        if [[ $1 == backup ]]; then ${lines}; fi`);
    const failsWith = (reason: string): string =>
      `echo >>${db}/file; echo 'error: open ${db}/journal: ${reason}' >&2; exit 3`;

    beforeEach(() => fakeProgram('systemctl', 'true'));

    test('copies once if only excluded files change', () => {
      variables = { MUSTER_EXCLUDES: `${db}/cache` };
      write(`${db}/cache/a`, '');
      whileCopying(`echo >>${db}/cache/a`);
      expect(read('/run/calls').match(/^backup/gm)).toHaveLength(1);
      expect(method()).toBe('unchanged');
    });

    test('keeps and marks a snapshot whose files change and vanish, until one is consistent', () => {
      expect(whileCopying(failsWith('no such file or directory'))).toContain('is backed up');
      expect(method()).toBe('live');
      expect(read(`${record}/inconsistent`)).toContain('cannot pause');

      whileCopying(`[[ $* == *--exclude-file* ]] || echo >>${db}/file`);
      expect(method()).toBe('paused');
      expect(list(record)).not.toContain('inconsistent');
    });

    test('fails for a file that cannot be read', () => {
      expect(() => whileCopying(failsWith('input/output error'))).toThrow('could not read all');
    });

    test('fails if the second copy cannot open the repository', () => {
      const lines = `echo >>${db}/file; [[ $* != *--exclude-file* ]] || { echo refused >&2; exit 1; }`;
      expect(() => backUpWith(lines)).toThrow('the copy has failed: refused');
    });
  });

  describe('with BackupCommand=', () => {
    /** The unit goes through these substates, one each second. Returns the one that the dump met. */
    function dump(states: string, status = 0): string {
      variables = { MUSTER_SERVICES: 'db.service' };
      write('/run/muster-data/db.service.dump', '');
      write('/run/systemd/system/other', '');
      write('/run/states', `${states.replaceAll(' ', '\n')}\n`);
      fakeProgram('sleep', `[[ $1 == 1 ]] && sed -i '1{$!d}' /run/states`);
      fakeProgram('journalctl', 'echo "postgres://app:hunter2@db: No space left on device"');
      fakeProgram(
        'systemctl',
        `case $* in
          *SubState*) head -n 1 /run/states ;;
          *ExecMainStatus*) echo ${status} ;;
          start*) head -n 1 /run/states >/run/met; exit ${status} ;;
        esac`,
      );
      backUpWith('', 'dump');
      return read('/run/met').trim();
    }

    test.each([
      ['is about to start', 'dead dead start-pre start running', 'running'],
      ['starts slowly', `${'start '.repeat(70)}running`, 'running'],
      ['stays stopped', 'dead', 'dead'],
      ['has failed', 'failed running', 'failed'],
    ])('waits as long as it helps for a unit that %s', (_, states, met) => {
      expect(dump(states)).toBe(met);
    });

    test('records a known reason of a failure, but nothing else of the output', () => {
      expect(() => dump('running', 3)).toThrow('BackupCommand= has failed');
      expect(read(`${record}/error`)).toContain('status 3 (No space left on device)');
      expect(read(`${record}/error`)).not.toContain('hunter2');
    });
  });

  test('ends a restic that only retries, and records its reason', () => {
    write(`${db}/file`, 'data');
    fakeProgram('sleep', 'true');
    fakeProgram(
      'restic',
      `[[ $1 == backup ]] || exit 0
      echo 'Save returned error, retrying after 1s: connection refused' >&2
      exec cat /dev/zero >/dev/null`,
    );
    expect(() => run(backupScript, 'cluster', 'db.service', 'live', db)).toThrow('no progress');
    expect(read(`${record}/error`)).toMatch(/no progress.*connection refused\n$/);
  });

  test('an outage during the verification is not taken for damage', () => {
    fakeProgram(
      'restic',
      `[[ $1 != unlock ]] || exit 0
      if [[ $1 == check ]]; then echo 'repository contains errors'; else echo refused; fi >&2
      exit 1`,
    );
    expect(() => run(backupScript, '-', 'db.service', 'verify')).toThrow('repository: refused');
    expect(list(record)).toEqual(['backed-up', 'location', 'verify-error']);
  });

  test('tags the snapshots of a restored cluster, and writes none in a trial', () => {
    write(`${db}/file`, 'data');
    write('/run/muster/machine.env', 'MUSTER_RESTORE_ID="r1"\n');
    backUp(0);
    expect(read('/run/calls')).toContain(',restore=r1\n');
    write('/run/muster/machine.env', 'MUSTER_TRIAL="yes"\n');
    expect(() => backUp(0)).toThrow('is a test restore');
  });

  test('refuses an empty directory', () => {
    fs.mkdirSync(join(root, db));
    expect(() => backUp(0)).toThrow('has no data on this machine');
  });
});

describe('with the real restic [nightly]', () => {
  let storage: string;
  const job = (...args: string[]): string => run(backupScript, 'cluster', 'db.service', ...args);
  const restore = (...args: string[]): string => run(dataRestoreScript, 'r1', ...args);
  const snapshots = () => parseSnapshots(restore('snapshots', 'db.service'));
  const photo = randomBytes(200_000).toString('hex');

  function repair(mode = 'keep'): string {
    job('request-repair', mode);
    return job('live', db);
  }

  function download(extent: string): string {
    restore('prepare', '1', '1', db);
    return restore('download', 'db.service', snapshots()[0]?.id ?? '', db, db, '0', '1', extent);
  }

  function packOfPhoto(): string {
    const names = fs.readdirSync(storage, { recursive: true, encoding: 'utf8' });
    const files = names.map((name) => join(storage, name));
    return files.find((file) => fs.statSync(file).size > 100_000) ?? '';
  }

  beforeEach(() => {
    storage = fs.mkdtempSync('/dev/shm/muster-test-');
    variables = { RESTIC_REPOSITORY: storage, MUSTER_EXCLUDES: `${db}/live` };
    write(`${db}/photo`, photo);
    write(`${db}/note`, 'intact');
    write(`${db}/live/table`, photo);
    job('live', db);
  }, 120_000);
  afterEach(() => fs.rmSync(storage, { recursive: true }));

  test('changed bytes spare the other files, and fail each backup until a repair', () => {
    const pack = packOfPhoto();
    fs.chmodSync(pack, 0o600);
    fs.writeFileSync(pack, fs.readFileSync(pack).fill(0, 5000, 5004));
    expect(() => download('whole')).toThrow('say --partial');
    expect(download('partial')).toContain(`damaged ${db}/photo\n`);
    expect(list('/var/lib/.muster-restore-db/data')).toEqual(['note']);
    expect(() => job('verify')).toThrow('is damaged');
    expect(() => job('live', db)).toThrow('is damaged');
    try {
      repair();
    } catch (error) {
      // An old restic leaves this step to the user.
      if (!String(error).includes(`repeat the repair: ${basename(pack)}`)) throw error;
      fs.rmSync(pack);
      repair();
    }
    expect(list(record)).toEqual([
      'backed-up',
      'files',
      'location',
      'snapshots',
      'tags',
      'verified-week',
    ]);
    download('whole');
    expect(read('/var/lib/.muster-restore-db/data/photo')).toBe(photo);
  }, 300_000);

  test('the weekly check finds changed listings, of which the cache has a good copy', () => {
    const cached = fs.readdirSync(join(root, 'var/cache'), { recursive: true, encoding: 'utf8' });
    const listing = cached.map((path) => /\/(data\/\w\w\/\w{64})$/.exec(path)?.[1]).find(Boolean);
    const pack = join(storage, 'db.service', listing ?? '');
    fs.chmodSync(pack, 0o600);
    fs.writeFileSync(pack, fs.readFileSync(pack).fill(0, 20, 24));
    job('live', db);

    write(`${record}/verified-week`, `${Number(read(`${record}/verified-week`)) - 1}`);
    expect(() => job('live', db)).toThrow('is damaged');
    expect(() => job('live', db)).toThrow('is damaged');
  }, 300_000);

  test('a repair forgets only the snapshots that it cannot heal', () => {
    const [broken] = snapshots();
    expect(broken?.bytes).toBeLessThan(photo.length * 1.5);
    fs.rmSync(packOfPhoto());
    fs.rmSync(join(root, db, 'photo'));
    expect(() => job('live', db)).toThrow('is damaged');
    expect(repair('forget')).toContain(`lost data: ${broken?.id.slice(0, 8)}\n`);
    expect(snapshots()).toHaveLength(2);
  }, 300_000);

  test("a backup leaves out restic's statistics, except for the added size", () => {
    const output = job('live', db);
    expect(output).toContain('Added to the repo');
    expect(output).not.toMatch(/Files:|Dirs:|parent snapshot|processed/);
  }, 120_000);

  test('a vanished repository is replaced, and stays on record', () => {
    fs.rmSync(join(storage, 'db.service'), { recursive: true });
    job('live', db);
    job('verify');
    expect(list(record)).toContain('vanished');
  }, 300_000);
});

test('no disk image is created under a running unit, or over data', () => {
  const mount = (isRunning: boolean): string =>
    run(diskImageScript, 'mount', db, `${2 ** 25}`, `${isRunning}`);
  expect(() => mount(true)).toThrow('its directory is in use');
  write(`${privateDb}/file`, 'data');
  expect(() => mount(false)).toThrow(`${privateDb} already has data`);
  expect(list('/var/lib')).toEqual(['private']);
});
