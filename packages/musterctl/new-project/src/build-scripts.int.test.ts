import { execFile } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import * as fc from 'fast-check';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';

// These tests run the scripts outside of a sandbox, with this computer's Node.js, npm and registry.

jest.setTimeout(600_000);

const parts = path.join(import.meta.dirname, '../templates/parts');
const installed = 'Installing the dependencies';
const reused = 'The dependencies are unchanged';
let root: string;

const at = (name: string): string => path.join(root, name);
const read = (name: string): string => readFileSync(at(name), 'utf8');

async function sh(command: string, folder: string, variables = {}): Promise<string> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_|^NODE_ENV$/.test(name));
  const env = {
    ...Object.fromEntries(inherited),
    BUILD_CACHE: at('cache'),
    // Like a project on a machine, each test has its own caches of Yarn, pnpm and Bun.
    XDG_CACHE_HOME: at('cache/xdg'),
    XDG_DATA_HOME: at('cache/xdg'),
    CI: 'true',
    NODE_EXTRA_CA_CERTS: process.env['TEST_CA_CERTS'],
    ...variables,
  };
  const options = { cwd: at(folder), env };
  return (await promisify(execFile)('bash', ['-ec', command], options)).stdout.trim();
}

/** Changes the sources, and builds in a fresh copy of them, as a machine does. */
function build(changes: Files = {}, command = 'build-node.sh', variables = {}): Promise<string> {
  writeFiles(at('sources'), changes);
  rmSync(at('work'), { recursive: true, force: true });
  cpSync(at('sources'), at('work'), { recursive: true });
  return sh(`bash ${at('srv')}/${command}`, 'work', variables);
}

/** Writes the sources, and lets a package manager add its lock file. */
async function lock(files: Files, command: string): Promise<void> {
  writeFiles(at('sources'), files);
  await sh(`${command}; find . -name node_modules -prune -exec rm -r {} +`, 'sources');
}

/** Puts version 1.0.0 of a package into the sources as an archive, with `text` in a file. */
async function packTool(archive: string, text: string): Promise<void> {
  writeFiles(root, {
    'package/package.json': manifest({ name: 'tool', version: '1.0.0' }),
    'package/text': text,
  });
  await sh(`tar czf sources/${archive} package`, '.');
}

const manifest = (fields: object): string => JSON.stringify({ private: true, ...fields });
const versionOfMs = (folder = 'work') => sh(`node -p 'require("ms/package.json").version'`, folder);

beforeEach(async () => {
  root = realpathSync(mkdtempSync(path.join(tmpdir(), 'muster-build-')));
  for (const folder of ['srv', 'cache', 'sources']) mkdirSync(at(folder));
  const npm = realpathSync(await sh('command -v npm', '.'));
  symlinkSync(path.resolve(process.execPath, '../..'), at('srv/my-app-node'));
  symlinkSync(path.resolve(npm, '../..'), at('srv/my-app-npm'));
  for (const name of ['node', 'nextjs']) {
    const text = readFileSync(`${parts}/${name}-build/units/scripts/build-${name}.sh`, 'utf8');
    writeFileSync(at(`srv/build-${name}.sh`), text.replaceAll('/srv/', `${at('srv')}/`));
  }
});
afterEach(() => rmSync(root, { recursive: true }));

test('only a change of the dependencies installs them, and no build changes the kept ones', async () => {
  const scripts = {
    build:
      'cp schema generated && node -e "require(\'isarray\')" && echo built >>node_modules/ms/log',
  };
  const withMs = (ms: string) => ({
    'package.json': manifest({ scripts, dependencies: { ms }, devDependencies: { isarray: '2' } }),
  });
  await lock({ ...withMs('2.1.2'), schema: '1' }, 'npm install --ignore-scripts');
  expect(await build({}, 'build-node.sh --omit-dev')).toContain(installed);

  expect(await build({ schema: '2' }, 'build-node.sh --omit-dev')).toContain(reused);
  expect([read('work/generated'), read('work/node_modules/ms/log')]).toEqual(['2', 'built\n']);
  expect(existsSync(at('work/node_modules/isarray'))).toBe(false);
  expect(await sh('node_modules/.bin/npm --version', 'work')).toMatch(/^\d+\./);

  await expect(build(withMs('2.1.3'))).rejects.toThrow('in sync');
  await lock({}, 'npm install --ignore-scripts');
  expect(await build()).toContain(installed);
  expect(await versionOfMs()).toBe('2.1.3');
});

test('workspaces without a lock file keep their own packages', async () => {
  const files = {
    'package.json': manifest({ workspaces: ['api'], dependencies: { ms: '2.1.3' } }),
    'api/package.json': manifest({ name: 'api', dependencies: { ms: '2.1.2' } }),
    'api/index.js': 'module.exports = 1;',
  };
  expect(await build(files)).toContain('There is no lock file');

  expect(await build({ 'api/index.js': 'module.exports = 2;' })).toContain(reused);
  expect([await versionOfMs(), await versionOfMs('work/api')]).toEqual(['2.1.3', '2.1.2']);
  expect(await sh(`node -p 'require("api")'`, 'work')).toBe('2');
});

test('a build with a cache has the same files as a fresh one', async () => {
  const scripts = [
    'mkdir -p $INIT_CWD/.cache && cp $INIT_CWD/input $INIT_CWD/.cache/browser',
    'echo changed >>$INIT_CWD/input',
    'rm $INIT_CWD/other',
    'cp $INIT_CWD/input generated',
    'cp $INIT_CWD/input $HOME/downloaded',
    'if grep -q b $INIT_CWD/input; then touch $INIT_CWD/late; fi',
  ];
  // Unlike a file: dependency, a URL lets the key of the cache ignore the other sources.
  const server = createServer((_, response) => response.end(readFileSync(at('tool.tgz'))));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const script = 'build-node.sh --omit-dev';
  const run = async (changes: Files) => {
    await build(changes, script, { HOME: at('cache/home') });
    return sh('find . -type f -exec sha256sum {} + | sort; cat ../cache/home/d* || true', 'work');
  };

  const property = fc.property(fc.shuffledSubarray(scripts), async (chosen) => {
    const fields = chosen.length > 0 ? { scripts: { postinstall: chosen.join('; ') } } : {};
    writeFiles(root, {
      'package/package.json': manifest({ name: 'tool', version: '1.0.0', ...fields }),
    });
    await sh('tar czf tool.tgz package; rm -rf cache/*', '.');
    const dependencies = { tool: `http://127.0.0.1:${port}/tool.tgz` };
    await run({ 'package.json': manifest({ dependencies }), input: 'a', other: '' });

    const cached = await run({ input: 'b' });
    await sh('rm -rf cache/*', '.');
    expect(cached).toBe(await run({}));
  });
  const options = {
    seed: 123,
    numRuns: 4,
    examples: [[[]], [scripts]] as [string[]][],
    endOnFailure: true,
  };
  await fc.assert(property, options).finally(() => server.close());
});

const workspace = (range: string, fields: object = {}): Files => ({
  'package.json': manifest({ workspaces: ['apps/*', 'shared'], ...fields }),
  'shared/package.json': manifest({
    name: '@team/shared',
    version: '1.0.0',
    scripts: { build: 'echo "module.exports = 7" >index.js' },
  }),
  'apps/web/package.json': manifest({ name: 'web', version: '1.0.0', scripts: { build: 'false' } }),
  'apps/api/package.json': manifest({
    name: 'api',
    version: '1.0.0',
    scripts: { build: 'node -p "require(\'@team/shared\')" >built', start: 'node server.js' },
    dependencies: { '@team/shared': range, debug: '4.3.4' },
    devDependencies: { isarray: '2.0.5' },
  }),
  'apps/api/server.js': `require('debug'); console.log('serves', require('@team/shared'));`,
});

test('a member is built after its sibling, which never comes from the registry', async () => {
  await build(workspace('*'), 'build-node.sh --member apps/api');
  expect(read('work/apps/api/built')).toBe('7\n');

  await expect(build(workspace('^2.0.0'))).rejects.toThrow('the workspace has 1.0.0');
});

/** Returns packages whose builds leave a file. They need nothing from the registry. */
const packagesIn = (...folders: string[]): Files =>
  Object.fromEntries(
    folders.map((folder) => [
      `${folder}/package.json`,
      manifest({ name: folder.replace('/', '-'), scripts: { build: 'touch built' } }),
    ]),
  );
const builtFolders = () => sh('find * -name built | sort | xargs -r dirname | xargs', 'work');

test('the patterns of a workspace are read as npm reads them', async () => {
  const workspaces = ['a/[a-z]*', './b/???/', 'c/@(in|on)', 'd/!(out)', '!e/**', 'e/in', 'f/{in'];
  await build({
    'package.json': manifest({ workspaces: [...workspaces, '!a/out'] }),
    ...packagesIn('a/in', 'a/out', 'b/one', 'c/in', 'd/in', 'd/out', 'e/in', 'f/in'),
  });
  expect(await builtFolders()).toBe('a/in b/one c/in d/in e/in');
});

test('pnpm-workspace.yaml is read as pnpm reads it, or the build fails', async () => {
  await build({
    'package.json': manifest({ packageManager: 'pnpm@10.14.0' }),
    'pnpm-workspace.yaml': '{ all: &all ["a/[i]*"], "packages": *all }',
    '.npmrc': 'long=true',
    ...packagesIn('a/in', 'a/out'),
  });
  expect(await builtFolders()).toBe('a/in');

  const broken = { 'pnpm-workspace.yaml': 'packages: [a/*' };
  await expect(build(broken)).rejects.toThrow('pnpm cannot list the members');
});

test("pnpm's lock file may link a sibling whose range says otherwise", async () => {
  const files = {
    'package.json': manifest({ packageManager: 'pnpm@10.14.0' }),
    'pnpm-workspace.yaml': "packages: [api, shared]\noverrides: { '@team/shared': 'workspace:*' }",
    'shared/package.json': manifest({ name: '@team/shared', version: '1.0.0' }),
    'api/package.json': manifest({ name: 'api', dependencies: { '@team/shared': 'latest' } }),
  };
  await lock(files, 'npx --yes pnpm@10.14.0 install');
  await build();
  expect(realpathSync(at('work/api/node_modules/@team/shared'))).toBe(at('work/shared'));

  const withoutOverride = { 'pnpm-workspace.yaml': 'packages: [api, shared]' };
  const stdout = expect.stringContaining('ERR_PNPM_LOCKFILE_CONFIG_MISMATCH');
  await expect(build(withoutOverride)).rejects.toMatchObject({ stdout });
});

test.each([
  [{ 'deno.lock': '{}' }, 'cannot read deno.lock'],
  [{ 'package-lock.json': '{\n  "lockfileVersion": 9\n}' }, 'does not know the lockfileVersion'],
  [{ 'pnpm-lock.yaml': "lockfileVersion: '20.0'" }, 'does not know the lockfileVersion'],
  [{ 'package.json': manifest({ packageManager: 'other@1.0.0' }) }, 'asks for other'],
])('%j is refused', async (files, message) => {
  await expect(build({ 'package.json': '{}', ...files })).rejects.toThrow(message);
});

test('a build of Next.js without a standalone server names the remedies', async () => {
  const files = { 'package.json': manifest({ scripts: { build: 'mkdir out' } }) };
  await expect(build(files, 'build-nextjs.sh')).rejects.toThrow('musterctl new static');
});

describe('[nightly] with other tools', () => {
  const berry = 'YARN_NODE_LINKER=node-modules npx --yes --package @yarnpkg/cli-dist@4 yarn';

  const yarn1 = 'npx --yes yarn@1 install --registry "$(npm config get registry)"';
  const pnpm11 = { devEngines: { packageManager: { name: 'pnpm', version: '^11.0.0' } } };

  test.each([
    ['pnpm 8', 'npx --yes pnpm@8 install', {}],
    ['pnpm 9', 'npx --yes pnpm@9.15.2 install', { packageManager: 'pnpm@9.15.2+sha512.0a' }],
    ['npm 10', 'npx --yes npm@10 install', { engines: { npm: '10.x' } }],
    ['yarn 3', `${berry.replace('@4', '@3')} install --no-immutable; rm -r .yarn`, {}],
    ['pnpm 10', 'npx --yes pnpm@10 install', { engines: { pnpm: '>=10' } }],
    ['pnpm 11', '(cd ..; npx --yes pnpm@11 --dir sources install)', pnpm11],
    ['pnpm 12', 'npx --yes pnpm@12 install', { engines: { pnpm: '>=12.1' } }],
    ['yarn 1', yarn1, { volta: { yarn: '1.22.22' } }],
    ['yarn 4', `${berry} install --no-immutable; rm -r .yarn`, {}],
    ['bun 1', 'npx --yes bun@1 install', {}],
  ])('%s builds a member, and runs in the moved output', async (manager, install, fields) => {
    const [name = ''] = manager.split(' ');
    const files = workspace(['yarn 1', 'npm 10'].includes(manager) ? '*' : 'workspace:*', fields);
    const ofPnpm = { 'pnpm-workspace.yaml': "packages:\n  - 'apps/*' # all\n  - shared\n" };
    await lock({ ...files, ...(name === 'pnpm' && ofPnpm) }, install);
    const script = `build-node.sh --member apps/api --omit-dev ${name === 'npm' ? '' : `--ship ${name}`}`;
    expect(await build({}, script)).toContain(`${installed} with ${manager}.`);
    expect(await build({}, script)).toContain(reused);

    await sh('mv work unit; rm -r cache; mkdir home; touch before', '.');
    const folders = `${at('unit/node_modules/.bin')}:${at('srv/my-app-node/bin')}:/usr/bin:/bin`;
    const start = `env -i PATH=${folders} HOME=${at('home')} ${name} run start`;
    expect(await sh(start, 'unit/apps/api')).toContain('serves 7');
    expect(await sh('find unit -newer before', '.')).toBe('');
    expect((await sh('find . -name isarray', 'unit')) !== '').toBe(/^yarn [34]/.test(manager));
  });

  test.each(['pnpm@9', 'pnpm@10', 'pnpm@12', 'yarn@1', 'yarn@4', 'bun@1'])(
    "%s runs a dependency's script in the second build too",
    async (packageManager) => {
      const scripts = { postinstall: `cp ${at('work/input')} ${at('work/output')}` };
      writeFiles(root, {
        'package/package.json': manifest({ name: 'tool', version: '1.0.0', scripts }),
      });
      await sh('tar czf sources/tool.tgz package', '.');
      const approvals = {
        trustedDependencies: ['tool'],
        dependenciesMeta: { tool: { built: true } },
      };
      const dependencies = { tool: 'file:./tool.tgz' };
      await build({
        'package.json': manifest({ packageManager, dependencies, ...approvals }),
        ...(packageManager.startsWith('pnpm@1') && {
          'pnpm-workspace.yaml': 'dangerouslyAllowAllBuilds: true',
        }),
        input: '1',
      });
      await build();
      expect(read('work/output')).toBe('1');
    },
  );

  test.each([
    ['npm@11', 'file:./tool.tgz'],
    ['npm@11', 'tool.tar.gz'],
    ['npm@11', 'tool.tar'],
    ['pnpm@12', 'file:./tool.tgz'],
    ['yarn@1', 'file:./tool.tgz'],
    ['yarn@3', 'file:./tool.tgz'],
    ['yarn@4', 'file:./tool.tgz'],
    ['bun@1', 'file:./tool.tgz'],
  ])('%s installs a changed %s whose version is the same', async (packageManager, tool) => {
    for (const text of ['old', 'new']) {
      await packTool(path.basename(tool), text);
      await build({ 'package.json': manifest({ packageManager, dependencies: { tool } }) });
      expect(read('work/node_modules/tool/text')).toBe(text);
    }
  });

  test.each([
    ['npm', 'npm'],
    ['bun', 'npx --yes bun@1'],
  ])('%s refuses an archive that has changed since the lock file', async (name, command) => {
    await packTool('tool.tgz', 'old');
    await lock({ 'package.json': manifest({}) }, `${command} install ./tool.tgz`);
    await build();

    await packTool('tool.tgz', 'new');
    await expect(build()).rejects.toThrow(`Run "${name} install ./tool.tgz"`);
    await lock({}, `${command} install ./tool.tgz`);
    await build();
    expect(read('work/node_modules/tool/text')).toBe('new');
  });

  test.each([
    ['npm@11', './tool'],
    ['pnpm@12', './tool'],
    ['yarn@1', './tool'],
    ['yarn@1', 'tool/'],
    ['yarn@1', 'file:./tool'],
    ['yarn@4', './tool'],
    ['bun@1', './tool'],
  ])('%s installs the changed folder %s', async (packageManager, tool) => {
    const files = {
      'package.json': manifest({ packageManager, dependencies: { tool } }),
      // With this setting npm copies the folder too, as Yarn and Bun do.
      '.npmrc': 'install-links=true',
      'tool/package.json': manifest({ name: 'tool', version: '1.0.0' }),
    };
    for (const text of ['old', 'new']) {
      await build({ ...files, 'tool/text': text });
      expect(read('work/node_modules/tool/text')).toBe(text);
    }
  });

  test.each([
    ['npm@11', '*', 'builds'],
    ['yarn@1', '*', 'builds'],
    ['yarn@4', '^1.0.0', 'builds'],
    ['bun@1', '*', 'builds'],
    ['pnpm@10', '*', 'refuses'],
  ])('%s asks no registry for a sibling at "%s", and %s', async (packageManager, range, result) => {
    const requests: unknown[] = [];
    const server = createServer((request, response) => {
      requests.push(request.url);
      response.writeHead(404).end();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const files = {
      ...workspace(range, { packageManager }),
      '.npmrc': `@team:registry=${url}`,
      '.yarnrc.yml': `npmScopes: { team: { npmRegistryServer: '${url}' } }\nunsafeHttpWhitelist: [127.0.0.1]`,
    };
    const ended = await build(files, 'build-node.sh --member apps/api').then(
      () => 'builds',
      (error) => (String(error).includes('Write "workspace:*"') ? 'refuses' : error),
    );
    server.close();
    expect([ended, requests]).toEqual([result, []]);
  });

  test('an addon compiles against the headers of the pinned Node.js', async () => {
    await build({
      'package.json': manifest({ dependencies: { addon: 'file:addon' } }),
      'addon/package.json': manifest({ name: 'addon', main: 'build/Release/addon.node' }),
      'addon/binding.gyp': '{ "targets": [{ "target_name": "addon", "sources": ["addon.c"] }] }',
      'addon/addon.c': `#include <node_api.h>
        NAPI_MODULE_INIT() { napi_value n; napi_create_int32(env, 42, &n); return n; }`,
    });
    expect(await sh(`node -p 'require("addon")'`, 'work')).toBe('42');

    expect(await build()).toContain(installed);
    expect(await sh(`node -p 'require("addon")'`, 'work')).toBe('42');
  });
});
