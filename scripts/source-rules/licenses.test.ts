import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

let scratch: string;
beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'muster-test-licenses-'));
});
afterEach(() => rmSync(scratch, { recursive: true }));

const node = (...args: string[]) =>
  spawnSync(process.execPath, args, {
    cwd: resolve(import.meta.dirname, '../..'),
    encoding: 'utf8',
  });

/** Collects the licences of a bundle that has one library, whose package.json has these fields. */
function collectLicenses(manifest: object) {
  const directory = join(scratch, 'node_modules/library');
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'package.json'), JSON.stringify(manifest));
  writeFileSync(join(directory, 'LICENSE'), 'The terms.');
  const program = `import { licensesOf } from './scripts/package.d/licenses.mjs';
    process.stdout.write(licensesOf([process.argv[1]]));`;
  return node('--input-type=module', '--eval', program, join(directory, 'index.js'));
}

test('every bundled library has an allowed licence', () => {
  const { status, stderr } = node('scripts/build/bundle.mjs', '--out', scratch);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(readFileSync(join(scratch, 'LICENSES.txt'), 'utf8')).toMatch(/^==== etcd3 .* \(MIT\)/m);
}, 120_000);

test('an allowed licence is copied with its text', () => {
  expect(collectLicenses({ name: 'library', version: '1.0.0', license: 'ISC' })).toMatchObject({
    status: 0,
    stdout: '==== library 1.0.0 (ISC) ====\n\nThe terms.',
  });
});

test.each([
  ['library', 'GPL-3.0-only', 'the licence "GPL-3.0-only"'],
  ['library', 'MIT AND SSPL-1.0', 'the licence "MIT AND SSPL-1.0"'],
  ['library', undefined, 'no licence'],
  // The licence file was read only for another version of this one.
  ['jsbi', undefined, 'no licence'],
])('%s with the licence %s is refused', (name, license, found) => {
  expect(collectLicenses({ name, version: '1.0.0', license })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(`the bundled library ${name} 1.0.0 declares ${found}, but`),
  });
});
