import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { builtPrograms } from '../testing/built-programs.ts';

const dist = mkdtempSync(path.join(tmpdir(), 'muster-bundle-'));
const built = path.join(builtPrograms(), 'musterctl.cjs');
const program = path.join(dist, 'copy.cjs');
const cache = `${program}.cache`;
const probe = path.join(dist, 'probe.cjs');

/** Reports how much code a run compiles, whether V8 took it from a cache, and Node's modules. */
const probeText = `const vm = require('node:vm');
const seen = { bytes: 0, isCached: true, modules: process.moduleLoadList };
vm.Script = class extends vm.Script {
  constructor(source, options) {
    super(source, options);
    seen.bytes += source.length;
    seen.isCached &&= this.cachedDataRejected === false;
  }
};
process.on('exit', () => require('node:fs').writeSync(3, JSON.stringify(seen)));`;

beforeAll(() => writeFileSync(probe, probeText));
beforeEach(() => {
  rmSync(cache, { force: true });
  copyFileSync(built, program);
  copyFileSync(`${built}.cache`, cache);
});
afterAll(() => rmSync(dist, { recursive: true }));

function run(...args: string[]): {
  text: string;
  bytes: number;
  isCached: boolean;
  modules: string[];
} {
  const env = { MUSTER_ENDPOINT: `unix:${dist}/none.sock` };
  const { stdout, stderr, output } = spawnSync(process.execPath, ['-r', probe, program, ...args], {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  return { text: stdout + stderr, ...JSON.parse(output[3] ?? '{}') };
}

test('a list loads a small part of the program and of Node', () => {
  const { text, bytes, isCached, modules } = run('list-units');
  expect(text).toContain('there is no such socket');
  expect(isCached).toBe(true);
  expect(bytes).toBeLessThan(160_000);
  expect(
    modules.filter((name) => /^NativeModule (?:http|tls|crypto|zlib|child_process)$/.test(name)),
  ).toEqual([]);
});

test('all verbs and the YAML library can be loaded', () => {
  expect(run('--help').text).toMatch(/^Usage: musterctl.*list-machines/s);
  expect(run('version', '-o', 'yaml').text).toContain('version: 1.2.3');
});

const edit = (file: string, from: string, to: string): void =>
  writeFileSync(file, readFileSync(file, 'latin1').replace(from, to), 'latin1');

test.each<[string, () => void]>([
  ['is missing', () => rmSync(cache)],
  ['is empty', () => truncateSync(cache)],
  ['is cut short', () => truncateSync(cache, readFileSync(cache).length - 1)],
  ['is for another build', () => edit(program, "buildId = '", "buildId = 'x")],
  ['is for another Node.js', () => edit(cache, process.version, process.version.replace('v', 'w'))],
  ['others can write', () => chmodSync(cache, 0o666)],
  [
    'is a link',
    () => {
      rmSync(cache);
      symlinkSync(`${built}.cache`, cache);
    },
  ],
])('a code cache that %s is ignored', (_, spoil) => {
  spoil();
  expect(run('version')).toMatchObject({ text: expect.stringContaining('1.2.3'), isCached: false });
});
