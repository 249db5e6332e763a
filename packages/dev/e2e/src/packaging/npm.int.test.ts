// needs: libdeflate commit:6898ae91a
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { builds, repository, sh, version } from '@muster/lab/packages';
import { previousCommit } from '@muster/lab/releases';
import { deadLinksBelow } from './shipped-manual.ts';

jest.setTimeout(300_000);

let scratch: string;
beforeEach(() => {
  scratch = mkdtempSync(`${tmpdir()}/muster-test-npm-`);
});
afterEach(() => rmSync(scratch, { recursive: true }));

const install = (npm: string, what: string) =>
  sh(`${npm} install -g --prefix ${scratch}/prefix ${what}`, scratch);
const installed = () =>
  sh(
    'bin/musterctl --version; bin/musterd --version; ls lib/node_modules/muster | LC_ALL=C sort | xargs',
    `${scratch}/prefix`,
  );
const versions = `musterctl version ${version}\nmusterd ${version}`;
const complete = `${versions}\nCHANGELOG.md LICENSE README.md SECURITY.md dist docs package.json packaging units`;

/** The README's lines that install from a checkout and from a URL, with the scratch prefix. */
const [fromCheckout = '', fromUrl = ''] = readFileSync(`${repository}/README.md`, 'utf8')
  .split('\n')
  .filter((line) => line.includes('npm install -g'));
const inScratch = (line: string) => line.replace('~/.local', `${scratch}/prefix`);
const trust = 'NODE_EXTRA_CA_CERTS=$TEST_CA_CERTS';

test("the README's line upgrades a checkout that has installed 0.7.0 [nightly]", async () => {
  await sh(
    `git clone -q '${repository}' clone && git -C clone checkout -q ${previousCommit}`,
    scratch,
  );
  const installCheckout = () =>
    sh(`export ${trust}; ${inScratch(fromCheckout)}`, `${scratch}/clone`);
  await installCheckout();
  await sh('git checkout -q -', `${scratch}/clone`);
  await installCheckout();
  expect(await installed()).toBe(complete);
});

test('the .tgz gives both programs and the manual, without dependencies [nightly]', async () => {
  await sh(`scripts/package tgz --out ${scratch}`);
  await install('npm --offline', './*.tgz');
  expect(await installed()).toBe(complete);

  const root = `${scratch}/prefix/lib/node_modules/muster`;
  for (const file of ['units', 'packaging/alerts.yml']) await sh(`diff -r ${file} ${root}/${file}`);
  expect((await sh(`LC_ALL=C diff -rq docs ${root}/docs || true`)).split('\n')).toEqual([
    'Only in docs: internals',
    'Only in docs: web.png',
  ]);
  expect(deadLinksBelow(root)).toEqual([]);
});

test('`npm pack` in a checkout leaves out the pages for developers, and every link to them', async () => {
  // In the checkout itself, npm would replace dist while other tests use it.
  await sh(
    `cp -r package.json *.md docs packaging units ${scratch}; cp --parents packages/*/*.md ${scratch}`,
  );
  await sh('npm pkg delete scripts.prepare && npm pack && tar -xf muster-*.tgz', scratch);
  const pages = (await sh(`find . -name '*.md'`, `${scratch}/package`)).split('\n');
  expect(pages).toContain('./docs/guides/backup.md');
  expect(pages.filter((page) => /CONTRIBUTING|internals|^.\/packag/.test(page))).toEqual([]);
  expect(deadLinksBelow(`${scratch}/package`)).toEqual([]);
});

test.each(['dist/musterctl.cjs', 'dist/musterd.cjs', 'scripts/build/package-prepare.mjs'])(
  '%s refuses a Node.js that is too old',
  async (program) => {
    const pretend = 'Object.defineProperty(process.versions, "node", { value: "24.24.0" })';
    const run = sh(
      `npm_command=pack node --import 'data:text/javascript,${pretend}' ${program} --version`,
    );
    await expect(run).rejects.toMatchObject({
      code: 1,
      stderr: expect.stringContaining('muster needs Node.js 26 or later'),
    });
  },
);

// Node.js parses the whole file before it runs that check. The chunks of musterctl are comments.
test('musterd has no `using`, which Node.js 22 cannot parse', async () => {
  const search = sh(String.raw`grep -cE '[;{}](await )?using [A-Za-z0-9_$]+=' dist/musterd.cjs`);
  await expect(search).rejects.toMatchObject({ code: 1 });
});

test.each([
  ['msi', "unknown argument 'msi'"],
  ['apt', 'name a key of gpg with --key'],
  ['deb --key me', '--key signs only the apt repository'],
  ['--arch mips', '--arch takes x64 or arm64'],
  ['--out', '--out needs a value'],
  ['--version 1/2', 'a version looks like'],
])('scripts/package refuses %s', async (args, message) => {
  await expect(sh(`scripts/package ${args}`)).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
});

// These download all dependencies several times, which is too slow for `npm run test:lab`.
for (const major of builds === undefined ? [] : [10, 11, 12]) {
  describe(`npm ${major}`, () => {
    let variables: string;
    let npm: string;
    beforeEach(async () => {
      await sh(
        `${trust} npm install --prefix tool npm@${major}; git clone -q '${repository}' clone`,
        scratch,
      );
      variables = `${trust} PATH=${scratch}/tool/node_modules/.bin:$PATH`;
      npm = `${variables} npm`;
    });

    test("installs and upgrades with the README's line for a URL", async () => {
      const line = inScratch(fromUrl).replace('URL', `file://${scratch}/clone`);
      await sh(`export ${variables} TMPDIR=${scratch}; ${line} && ${line}`, scratch);
      await sh('rm -rf clone tmp.*', scratch);
      expect(await installed()).toBe(complete);
    });

    // npm 12 refuses git URLs by default.
    if (major < 12) {
      test('installs from a git URL, and upgrades from it', async () => {
        await install(npm, `git+file://${scratch}/clone`);
        expect(await installed()).toBe(complete);
        // Over an installed version npm 10 fails with ENOTEMPTY, before it runs any script.
        if (major === 10)
          await sh(`${npm} uninstall -g --prefix ${scratch}/prefix muster`, scratch);
        await install(npm, `git+file://${scratch}/clone`);
        await sh('rm -rf clone', scratch);
        expect(await installed()).toBe(complete);
      });
    }

    test('does not build when it installs the dependencies of a checkout', async () => {
      await sh(`${npm} install`, `${scratch}/clone`);
      expect(existsSync(`${scratch}/clone/dist`)).toBe(false);
    });
  });
}
