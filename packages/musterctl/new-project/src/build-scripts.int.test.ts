import { execFile } from 'node:child_process';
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
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { writeFiles } from '@muster/project-files/testing';
import type { Files } from '@muster/project-files/testing';

// These tests run the scripts outside of a sandbox, with this computer's Node.js, npm and registry.

jest.setTimeout(600_000);

const parts = path.join(__dirname, '../templates/parts');
const installed = 'Installing the dependencies';
const reused = 'The dependencies are unchanged';
let root: string;

const at = (name: string): string => path.join(root, name);
const read = (name: string): string => readFileSync(at(name), 'utf8');

async function sh(command: string, folder: string): Promise<string> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_|^NODE_ENV$/.test(name));
  const env = {
    ...Object.fromEntries(inherited),
    BUILD_CACHE: at('cache'),
    CI: 'true',
    NODE_EXTRA_CA_CERTS: process.env['TEST_CA_CERTS'],
  };
  const options = { cwd: at(folder), env };
  return (await promisify(execFile)('bash', ['-ec', command], options)).stdout.trim();
}

/** Changes the sources, and builds in a fresh copy of them, as a machine does. */
function build(changes: Files = {}, command = 'build-node.sh'): Promise<string> {
  writeFiles(at('sources'), changes);
  rmSync(at('work'), { recursive: true, force: true });
  cpSync(at('sources'), at('work'), { recursive: true });
  return sh(`bash ${at('srv')}/${command}`, 'work');
}

/** Writes the sources, and lets a package manager add its lock file. */
async function lock(files: Files, command: string): Promise<void> {
  writeFiles(at('sources'), files);
  await sh(`${command}; find . -name node_modules -prune -exec rm -r {} +`, 'sources');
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
    postinstall: 'cp schema generated',
    build: 'node -e "require(\'isarray\')" && echo built >>node_modules/ms/log',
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

test('a build of Next.js without a standalone server names the remedies', async () => {
  const files = { 'package.json': manifest({ scripts: { build: 'mkdir out' } }) };
  await expect(build(files, 'build-nextjs.sh')).rejects.toThrow('musterctl new static');
});

describe('[nightly] with other tools', () => {
  const berry = 'YARN_NODE_LINKER=node-modules npx --yes --package @yarnpkg/cli-dist@4 yarn';

  // A new project pins Node.js 24, and pnpm 11 does not run on Node.js 20.
  beforeEach(async () => {
    const node = `node-linux-${process.arch}`;
    await sh(
      `npm install --prefix . --no-audit --no-fund ${node}@24; ln -sfn node_modules/${node} my-app-node`,
      'srv',
    );
  });

  test.each([
    ['pnpm@8', 'npx --yes pnpm@8 install', {}],
    ['pnpm@9', 'npx --yes pnpm@10 install', {}],
    [
      'pnpm@11.29.2',
      'npx --yes pnpm@10 install --config.manage-package-manager-versions=false --config.package-manager-strict=false',
      { packageManager: 'pnpm@11.29.2' },
    ],
    ['yarn@1', 'npx --yes yarn@1 install --registry "$(npm config get registry)"', {}],
    ['yarn@4', `${berry} install --no-immutable; rm -r .yarn`, {}],
  ])('%s installs once, and runs the scripts each time', async (manager, install, fields) => {
    const scripts = { postinstall: 'cp schema generated', build: 'cp generated built' };
    const text = manifest({ ...fields, scripts, dependencies: { ms: '2.1.2' } });
    await lock({ 'package.json': text, schema: '1' }, install);
    expect(await build()).toContain(`${installed} with ${manager} `);

    expect(await build({ schema: '2' })).toContain(reused);
    expect([await versionOfMs(), read('work/built')]).toEqual(['2.1.2', '2']);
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
