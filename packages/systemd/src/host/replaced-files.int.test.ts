import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { findReplacedFile } from './replaced-files.ts';

let root: string;
let child: ChildProcess;
const libc = /\/\S+\/libc\.so\.6$/m.exec(fs.readFileSync('/proc/self/maps', 'utf8'))?.[0] ?? '';

beforeEach(() => {
  root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'muster-replaced-')));
});
afterEach(() => {
  child.kill();
  fs.rmSync(root, { recursive: true });
});

/** Copies a file to `path` below the root, and replaces an earlier one as dpkg does. */
function install(path: string, source = '/bin/sh'): string {
  const file = join(root, path);
  fs.mkdirSync(dirname(file), { recursive: true });
  fs.copyFileSync(source, `${file}.new`);
  fs.renameSync(`${file}.new`, file);
  return file;
}

/** Starts a shell that waits for input, and lists it in a directory that stands for a cgroup. */
async function start(program: string, ...args: string[]): Promise<void> {
  const started = spawn(program, [...args, '-c', 'echo up; read line']);
  child = started;
  await once(started.stdout, 'data');
  fs.mkdirSync(join(root, 'cgroup/inner'), { recursive: true });
  fs.writeFileSync(join(root, 'cgroup/cgroup.procs'), '');
  fs.writeFileSync(join(root, 'cgroup/inner/cgroup.procs'), `${child.pid}\n`);
}

const find = (): Promise<unknown> => findReplacedFile(join(root, 'cgroup'), root);

test.each(['usr/bin/server', 'opt/my app/server'])(
  '%s is found from its replacement until the process ends',
  async (path) => {
    await start(install(path));
    expect(await find()).toBeNull();
    const file = install(path);
    expect(await find()).toEqual({ pid: child.pid, file });
    child.kill();
    await once(child, 'exit');
    expect(await find()).toBeNull();
    expect(await findReplacedFile(join(root, 'removed'), root)).toBeNull();
  },
);

test('a library that a package has removed is found', async () => {
  const file = install('usr/lib/libc.so.6', libc);
  await start('env', `LD_LIBRARY_PATH=${dirname(file)}`, '/bin/sh');
  fs.rmSync(file);
  expect(await find()).toEqual({ pid: child.pid, file });
});

test.each(['tmp/jit', 'var/lib/app/plugin', 'dev/shm/code', 'opt/app/temp/native'])(
  'the deleted %s is no update',
  async (path) => {
    await start(install(path));
    fs.rmSync(join(root, path));
    expect(await find()).toBeNull();
  },
);

test('a sandbox sees the files of the host, and a container does not', async () => {
  const file = install('usr/bin/server');
  const inNamespace = (script: string): Promise<void> =>
    start('unshare', '-rm', 'sh', '-ec', `${script}; exec ${file} "$@"`, 'sh');
  await inNamespace(`mount --bind ${root}/usr ${root}/usr`);
  install('usr/bin/server');
  expect(await find()).toEqual({ pid: child.pid, file });
  child.kill();

  await inNamespace(`mount -t tmpfs none ${root}/usr; mkdir ${root}/usr/bin; cp /bin/sh ${file}`);
  fs.rmSync(`/proc/${child.pid}/root${file}`);
  expect(fs.readFileSync(`/proc/${child.pid}/maps`, 'utf8')).toContain(`${file} (deleted)`);
  expect(await find()).toBeNull();
});
