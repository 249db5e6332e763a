import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { DiskCredentialFiles } from './credential-files.ts';

let root: string;
beforeEach(() => void (root = fs.mkdtempSync(join(tmpdir(), 'muster-credentials-'))));
afterEach(() => fs.rmSync(root, { recursive: true }));

const at = (path: string): string => join(root, path);
const open = (): DiskCredentialFiles =>
  new DiskCredentialFiles({ root, state: at('state'), runtime: at('run/muster'), env: {} });
const secret = Buffer.from([0, 255, 13, 10, 128]);

function put(path: string, text: string): void {
  fs.mkdirSync(dirname(at(path)), { recursive: true });
  fs.writeFileSync(at(path), text);
}

test('a value is for root only, and is back after a reboot', async () => {
  await open().install('db', Buffer.from('old'));
  await open().install('db', secret);
  expect(fs.readFileSync(at('run/credstore/db'))).toEqual(secret);
  await open().keep('db', secret, 7);
  fs.rmSync(at('run'), { recursive: true });
  expect(await open().list()).toEqual(new Map([['db', 7]]));
  expect([await open().restore('db'), await open().restore('other')]).toEqual([true, false]);
  expect(fs.readFileSync(at('run/credstore/db'))).toEqual(secret);
  const paths = ['run/credstore', 'run/credstore/db', 'state/credstore', 'state/credstore/db'];
  expect(paths.map((path) => fs.statSync(at(path)).mode & 0o077)).toEqual([0, 0, 0, 0]);
});

test.each(['before', 'after'])('a file that the operator wrote %s musterd stays', async (when) => {
  if (when === 'after') await open().install('db', secret);
  put('run/credstore/db', 'mine');
  expect(await open().install('db', secret)).toBe(false);
  await open().keep('db', secret, 7);
  await open().restore('db');
  await open().removeAll();
  expect(fs.readFileSync(at('run/credstore/db'), 'utf8')).toBe('mine');
});

test('a removal leaves no file, not even those of a crash', async () => {
  await open().install('db', secret);
  put('run/credstore/.muster-new', 'half');
  put('state/credstore/.muster-new', 'half');
  expect(await open().list()).toEqual(new Map([['db', 0]]));
  await open().remove('db');
  const entries = fs.readdirSync(root, { recursive: true, withFileTypes: true });
  expect(entries.filter((entry) => entry.isFile())).toEqual([]);
});

test.each(['etc/credstore', 'usr/lib/credstore', 'run/credentials/@system'])(
  'the host has a credential in /%s',
  async (store) => {
    put(`${store}/db`, 'x');
    expect([await open().hostHas('db'), await open().hostHas('web')]).toEqual([true, false]);
  },
);

test('a podman that cannot be run is not taken for one without secrets, and keeps no value here', async () => {
  const files = new DiskCredentialFiles({
    root,
    state: at('state'),
    runtime: at('run/muster'),
    env: { PATH: root },
  });
  await files.install('db', secret);
  await expect(files.podmanHas('db')).rejects.toThrow('podman cannot look for the secret db');
  put('state/credential-secrets/db', '');
  await files.remove('db');
  expect(fs.existsSync(at('run/credstore/db'))).toBe(false);
  expect(await files.list()).toEqual(new Map([['db', 0]]));
});
