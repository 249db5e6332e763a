// needs: root:bare-trixie strace ext4
import { spawn } from 'node:child_process';
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sh } from '@muster/lab/packages';
import { runProgram } from '@muster/systemd/programs/run-program';
import { undoProgram } from '@muster/updates/undo/update-undo';
import buildPackages from './undo-packages.sh' with { type: 'text' };

/* The undo program and the real dpkg run in a chroot with Debian 13, on an ext4 of its own. */

jest.setTimeout(900_000);

let base: string;
/** The mounts exist only in the namespace of this process. */
let holder: ChildProcessWithoutNullStreams;

const environment = ['env', '-i', 'PATH=/usr/sbin:/usr/bin', 'DEBIAN_FRONTEND=noninteractive'];
const chroot = (): string[] => ['chroot', join(base, 'root')];
const keptProgram = (): string[] => [
  'env',
  'LD_LIBRARY_PATH=/.muster-undo/runtime',
  ...chroot(),
  '/.muster-undo/run',
];

function attempt(command: readonly string[]): ReturnType<typeof runProgram> {
  const enter = ['nsenter', '--mount', `--target=${holder.pid}`, ...environment];
  return runProgram([...enter, ...command], { timeoutMs: 800_000 });
}

async function run(...command: string[]): Promise<string> {
  const { status, stdout, errorText } = await attempt(command);
  if (status !== 0) throw new Error(`${command.join(' ')}: ${stdout}${errorText}`);
  return stdout.trim();
}

const inside = (script: string): Promise<string> => run(...chroot(), 'bash', '-ec', script);
const kept = (verb: string): Promise<string> => run(...keptProgram(), verb);
/** The program would otherwise probe the network of the computer that runs the test. */
const offline = (...args: string[]): Promise<string> =>
  run('unshare', '--net', ...chroot(), 'perl', '/root/undo.pl', ...args);
const protect = (script: string): Promise<string> =>
  offline('protect', '7', '0', '', '', 'bash', '-ec', script);

async function killUndoAtRename(count: number): Promise<void> {
  const injection = `inject=/^rename:signal=KILL:when=${count}`;
  await attempt(['strace', '-o', '/dev/null', '-e', injection, ...keptProgram(), 'undo']);
  expect(await kept('status')).toContain('state undoing');
}

const listFiles = `list() { find /usr /etc /opt /var/lib/dpkg -regextype egrep \
    ! -regex '/etc/(passwd|group|g?shadow)-?|.*/muster-update-guard.service' "$@"; }
  { list -printf '%p %y %m %U %G %l\\n'; list -type f -exec cksum {} +; } | sort`;
const fillDisk = `for size in 64M 1M 4K; do
    while fallocate -l $size /srv/fill-$((++n)); do :; done
  done
  sync -f /; ! cat /dev/zero >/srv/fill-1-rest`;
const failingUpdate = '! dpkg -i /root/2.deb';

async function expectOldFiles(): Promise<void> {
  expect(await kept('status')).toBe('cause ordered\nid 7\nstate undone');
  expect(await inside(`${listFiles} | diff /root/before -; dpkg --audit`)).toBe('');
}

beforeAll(async () => {
  base = mkdtempSync('/var/tmp/muster-undo-');
  writeFileSync(join(base, 'undo.pl'), undoProgram());
  const system = await sh("bash -c '. scripts/lab.d/system.sh; system_root bare-trixie'");
  holder = spawn('unshare', ['--mount', '--propagation=private', 'sh', '-c', 'echo; exec cat']);
  await once(holder.stdout, 'data');
  const mount = `cd ${base}; mkdir root; mkfs.ext4 -q -d ${system} disk 1500M
    mount -o loop disk root; mount -t proc proc root/proc; mount -t tmpfs run root/run
    cp undo.pl root/root; cp /etc/hosts /etc/resolv.conf root/etc`;
  await run('sh', '-ec', mount);
  await inside(buildPackages);
});

beforeEach(async () => {
  await inside(`rm -f /srv/fill-*; dpkg --purge sample; rm -rf /etc/sample /opt/sample
    dpkg -i /root/1.deb; ${listFiles} >/root/before`);
});

afterAll(() => {
  holder.stdin.end();
  rmSync(base, { recursive: true, force: true });
});

test('undoes a failed update without libc, on a full disk, and although it is killed', async () => {
  await protect(`${failingUpdate}; ${fillDisk}; mv /usr/lib/*/libc.so.6 /usr/lib/libc.gone`);
  await expect(inside('true')).rejects.toThrow('libc.so.6');
  for (const count of [2, 3, 3, 3, 3, 3, 3, 3, 5]) await killUndoAtRename(count);
  await expect(kept('discard')).rejects.toThrow('an undo is under way');
  await kept('undo');
  await expectOldFiles();
  await kept('discard');
  expect(await inside("find / -xdev -name '*muster*'")).toBe('');
});

test("dpkg's scratch file from before a power cut is no unfinished installation", async () => {
  await inside('touch /var/lib/dpkg/updates/tmp.i');
  expect(await offline('ability')).toBe('boots-once no');
});

test('leaves data, accounts and later edits in /etc', async () => {
  await protect(`${failingUpdate}; useradd newcomer
    echo data | tee /var/lib/data /opt/sample/data /usr/local/data /usr/share/upload /usr/src/log
    chown newcomer /usr/share/upload`);
  await inside('echo 3 >/etc/sample-a; rm /etc/sample-b; echo mine >/etc/sample/file/mine');
  await inside('echo more >>/usr/src/log');
  expect(await kept('undo')).toContain('/etc/sample-a stays');
  expect(await inside('cat /usr/src/log')).toBe('data\nmore');
  expect(await inside('grep . /etc/sample-?')).toBe('/etc/sample-a:3\n/etc/sample-c:1');
  const others = `id -un newcomer; cat /{var/lib,opt/sample,usr/local}/data /usr/share/upload \
    /etc/sample/file.muster-saved-*/mine`;
  expect(await inside(others)).toBe('newcomer\ndata\ndata\ndata\ndata\nmine');
});

test("restores apt's sources even if they were edited, and saves the edit", async () => {
  const old = await inside('cat /etc/apt/sources.list');
  await protect('sed -i s/trixie/forky/ /etc/apt/sources.list');
  await inside("echo '# mine' >>/etc/apt/sources.list");
  await kept('undo');
  expect(await inside('cat /etc/apt/sources.list')).toBe(old);
  expect(await inside('cat /etc/apt/*.muster-saved-*; rm /etc/apt/*.bak')).toMatch(/forky.*mine/s);
});

describe('[nightly] variations', () => {
  test.each([
    ['dpkg-has-run', 'true', 'echo sample hold | dpkg --set-selections'],
    ['files-damaged', 'echo overwritten >/usr/share/sample/file', 'true'],
    ['files-damaged', 'true', 'rm /.muster-undo/tree/etc/sample-a'],
    ['files-damaged', 'true', 'truncate -s 100 /.muster-undo/before'],
    ['unknown-boot-loader', 'touch /boot/vmlinuz-9', 'true'],
  ])('refuses with %s, and changes nothing (%s; %s)', async (code, during, later) => {
    await protect(`${during}; ${failingUpdate}`);
    await inside(`${later}; ${listFiles} >/root/updated`);
    await kept('undo');
    expect(await kept('status')).toContain(`refusal ${code}\nstate kept`);
    expect(await inside(`${listFiles} | diff /root/updated -`)).toBe('');
    await inside('echo sample install | dpkg --set-selections');
  });

  test.each([
    ['no-space', 'fallocate -l 900M /srv/fill-1'],
    ['dpkg-unfinished', failingUpdate],
  ])('announces %s, and installs all the same', async (code, damage) => {
    await inside(damage);
    expect(await offline('ability')).toContain(`refusal ${code}`);
    expect(await protect('echo installed')).toMatch(/installed$/);
    expect(await inside('perl /root/undo.pl status')).toBe(
      `id 7\nrefusal ${code}\nstate unprotected`,
    );
  });

  test('installs nothing if it needs room and has none', async () => {
    await inside('fallocate -l 900M /srv/fill-1');
    const protecting = offline('protect', '--needs-room', '7', '0', '', '', 'touch', '/root/ran');
    await expect(protecting).rejects.toThrow('nothing is installed');
    expect(await inside('test ! -e /root/ran; perl /root/undo.pl status')).toBe(
      'cause no-space\nid 7\nrefusal no-space\nstate unprotected',
    );
  });

  test('reports an error, has removed no new file by then, and continues later', async () => {
    await protect(failingUpdate);
    await inside('touch /root/other; mount --bind /root/other /usr/bin/sample');
    await expect(kept('undo')).rejects.toThrow('busy');
    expect(await kept('status')).toMatch(/^error \/usr\/bin\/sample: .*state undoing/ms);
    expect(await inside('cat /usr/share/sample/only*; umount /usr/bin/sample')).toBe('1\n2');
    await kept('undo');
    await expectOldFiles();
  });

  test('restores a /boot that is a file system of its own, and full', async () => {
    await inside('mount -t tmpfs -o size=1M boot /boot; seq 100000 >/boot/initrd');
    await protect('! cat /dev/zero >/boot/initrd');
    await kept('undo');
    expect(await inside('seq 100000 | cmp - /boot/initrd; ls /boot; umount /boot')).toBe('initrd');
  });

  test("undoes Debian's next libc6, OpenSSH and systemd, killed and on a full disk", async () => {
    const proxy = await sh("bash -c '. scripts/debian-mirror.sh; debian_proxy'");
    const apt = `http_proxy=${proxy} apt-get -qq --no-install-recommends -o Acquire::Languages=none -o Acquire::Check-Valid-Until=false`;
    await inside(`${apt} update; ${apt} install openssh-server
      sed -i s/trixie/forky/ /etc/apt/sources.list; ${apt} update; ${listFiles} >/root/before`);
    const names = 'libc6 openssh-server systemd';
    const old = await inside(`dpkg-query -W ${names}`);
    await inside(`${apt} --download-only install ${names}`);
    await protect(`${apt} install ${names}`);
    const updated = (await inside(`dpkg-query -W ${names}`)).split('\n');
    for (const line of old.split('\n')) expect(updated).not.toContain(line);
    await inside(fillDisk);
    for (const count of [2, 300, 900]) await killUndoAtRename(count);
    await kept('undo');
    await expectOldFiles();
    expect(await inside(`mkdir -p /run/sshd; sshd -t; dpkg-query -W ${names}`)).toBe(old);
  });
});
