import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { DaemonFlags } from './resolve-config.ts';
import { ConfigError, loadConfig } from './config.ts';
import type { Environment } from './config-sources.ts';

const noFlags: DaemonFlags = {
  config: null,
  dev: false,
  user: false,
  state: null,
  acceptStore: false,
};

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'muster-config-'));
});
afterEach(() => rm(directory, { recursive: true }));

const load = (flags: Partial<DaemonFlags>, env: Environment = {}) =>
  loadConfig({ flags: { ...noFlags, ...flags }, env, home: directory });

test('a default file that does not exist is no error', async () => {
  const env = { XDG_CONFIG_HOME: directory, XDG_RUNTIME_DIR: '/run/user/1' };
  await expect(load({ user: true }, env)).resolves.toMatchObject({ file: null });
});

test('the default file of a user is read', async () => {
  await mkdir(join(directory, '.config/muster'), { recursive: true });
  const path = join(directory, '.config/muster/musterd.yaml');
  await writeFile(path, 'log: { level: warn }');
  const env = { XDG_RUNTIME_DIR: '/run/user/1' };
  await expect(load({ user: true }, env)).resolves.toMatchObject({
    file: path,
    config: { log: { level: 'warn' } },
  });
});

test('a file that was asked for has to be there', async () => {
  const path = join(directory, 'none.yaml');
  await expect(load({ config: path })).rejects.toThrow(
    `cannot read the configuration file ${path} (ENOENT)`,
  );
});

test('certificates have to be readable; the error has all problems, a line each', async () => {
  const path = join(directory, 'musterd.yaml');
  await writeFile(path, 'api: { tls: { ca: /no/ca, cert: /no/cert, key: /no/key } }\nstat: 1\n');
  const error = await load({ config: path }).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ConfigError);
  expect(error).toHaveProperty(
    'message',
    [
      `${path}:2: unknown key stat; the nearest is state`,
      'api.tls.ca names /no/ca, which cannot be read (ENOENT)',
      'api.tls.cert names /no/cert, which cannot be read (ENOENT)',
      'api.tls.key names /no/key, which cannot be read (ENOENT)',
    ].join('\n'),
  );
});

test.each<[string, Buffer, string]>([
  [
    'UTF-16 without a mark',
    Buffer.from('log:\n  level: info\n', 'utf16le'),
    ':1: it is not text in UTF-8: save the file in that encoding',
  ],
  [
    'a NUL byte',
    Buffer.from('log:\n  level: in\0fo\n'),
    ':2: it is not text in UTF-8: save the file in that encoding',
  ],
  [
    'a tab',
    Buffer.from('# a\tb\nlog:\n\tlevel: info\n'),
    ':3: not valid YAML: the line is indented with a tab; use blanks',
  ],
  [
    'a no-break space',
    Buffer.from('log:\n  level:\u00A0info\n  x: 1\n'),
    ':2: not valid YAML: it holds a no-break space; use a plain one',
  ],
])('%s is named with its line, and nothing else', async (_, bytes, message) => {
  const path = join(directory, 'musterd.yaml');
  await writeFile(path, bytes);
  const error = await load({ config: path }).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ConfigError);
  expect(error).toHaveProperty('message', `${path}${message}`);
});

test('a value in a code page is named with its line, and is no reason not to start', async () => {
  const path = join(directory, 'musterd.yaml');
  const text = 'log:\n  level: warn\nmachine: { metadata: { place: Café } }\n';
  await writeFile(path, Buffer.from(text, 'latin1'));
  const why = 'it is not text in UTF-8: save the file in that encoding';
  const config = { log: { level: 'warn' }, machine: { metadata: { place: 'Caf\uFFFD' } } };
  await expect(load({ config: path })).resolves.toMatchObject({
    config,
    misread: `${path}:3: ${why}`,
  });
});

test('a value in a code page is also reported in a file with old line ends', async () => {
  const path = join(directory, 'musterd.yaml');
  await writeFile(path, Buffer.from('# a\rmachine: { metadata: { place: Café } }\r', 'latin1'));
  await expect(load({ config: path })).resolves.toMatchObject({
    config: { machine: { metadata: { place: 'Caf\uFFFD' } } },
    misread: expect.stringContaining('it is not text in UTF-8'),
  });
});

const config = '# Büro\nlog: { level: warn }\nmachine: { metadata: { a: b } }\n';

test.each<[string, Buffer]>([
  ['UTF-16, as PowerShell writes it', Buffer.from(`\uFEFF${config}`, 'utf16le')],
  ['a mark before UTF-8', Buffer.from(`\uFEFF${config}`)],
  ['old line ends', Buffer.from(config.replaceAll('\n', '\r'))],
  ['doubled carriage returns', Buffer.from(config.replaceAll('\n', '\r\r\n'))],
  ['a code page in a comment only', Buffer.from(config, 'latin1')],
  ['a NUL byte in a comment', Buffer.from(`# a\0b\n${config}`)],
  ['a carriage return in a comment', Buffer.from(`# a\rb\n${config}`)],
])('%s is read as the same', async (_, bytes) => {
  const path = join(directory, 'musterd.yaml');
  await writeFile(path, bytes);
  await expect(load({ config: path })).resolves.toMatchObject({
    config: { log: { level: 'warn' }, machine: { metadata: { a: 'b' } } },
    misread: null,
  });
});

test.each([
  ['it has more than 30000 keys, values and signs', 'a: b\n'.repeat(10_001)],
  ['it is nested more than 100 levels deep', `a: ${'['.repeat(200)}`],
])('a file is refused because %s', async (sentence, text) => {
  const path = join(directory, 'musterd.yaml');
  await writeFile(path, text);
  await expect(load({ config: path })).rejects.toMatchObject({
    problems: [`${path}: ${sentence}`],
  });
});

test('a configuration or a certificate without an end is refused', async () => {
  await expect(load({ config: '/dev/zero' })).rejects.toThrow('/dev/zero (larger than 16 MiB)');
  const path = join(directory, 'musterd.yaml');
  await writeFile(path, 'etcd: { endpoints: ["https://127.0.0.1:1"], tls: { ca: /dev/zero } }');
  await expect(load({ config: path })).rejects.toThrow('cannot be read (larger than 16 MiB)');
});
