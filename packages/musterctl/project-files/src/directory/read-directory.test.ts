// suite: lab
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { optionsWithLineNumbers } from '@muster/core/unit-file/parser';
import { writeFiles } from '../testing/write-files.ts';
import type { Files } from '../testing/write-files.ts';
import type { FileSystemReader } from './file-tree.ts';
import { locationOfMergedLine } from './merge-options.ts';
import { inspectUnitDirectories, readUnitDirectories } from './read-directory.ts';
import type { ParsedUnitDirectory } from './read-directory.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-directory-'));
});
afterEach(() => rmSync(root, { recursive: true }));

/** Reads the layer `a`, and `b` if it has files. */
function read(files: Files): Promise<ParsedUnitDirectory> {
  writeFiles(root, files);
  const layers = Object.keys(files).some((name) => name.startsWith('b/')) ? ['a', 'b'] : ['a'];
  return readUnitDirectories(layers.map((layer) => path.join(root, layer)));
}

const problems = (files: Files): Promise<string[]> =>
  read(files).then(
    () => [],
    (error: Error) => error.message.replaceAll(`${root}/`, '').split('\n').slice(1),
  );

const text = (...values: number[]): string =>
  `[Service]\n${values.map((value) => `Nice=${value}\n`).join('')}`;
const web = { 'a/web.service': text(0) };
const template = { 'a/web@.service': text(0) };
const masked = '-> /dev/null';

test.each<[string, Files, Record<string, string | null>]>([
  [
    'a later layer hides a file, but not its drop-ins',
    { ...web, 'a/web.service.d/1.conf': text(1), 'b/web.service': text(2) },
    { web: text(2, 1) },
  ],
  [
    'drop-ins are sorted by name across layers',
    { ...web, 'a/web.service.d/9.conf': text(9), 'b/web.service.d/10.conf': text(10) },
    { web: text(0, 10, 9) },
  ],
  [
    'a drop-in of an instance hides that of its template',
    {
      ...template,
      'a/muster.yaml': 'units: {web@: 2}',
      'a/web@.service.d/1.conf': text(1),
      'a/web@.service.d/2.conf': text(2),
      'a/web@1.service.d/1.conf': text(3),
    },
    { 'web@': text(0, 1, 2), 'web@1': text(0, 3, 2), 'web@2': null },
  ],
  [
    'CRLF, comments and blank lines do not count',
    { 'a/web.service': '\uFEFF# a\r\n[Service]\r\n\r\n; b\r\n Nice = 0' },
    { web: text(0) },
  ],
  [
    'a backslash at the end does not reach into the next file',
    { 'a/web.service': '[Service]\nNice=0 \\', 'a/web.service.d/1.conf': text(1) },
    { web: text(0, 1) },
  ],
  [
    'other files are passed over',
    {
      ...web,
      'a/README': 'a',
      'a/fix.patch': 'a',
      'a/web.service~': text(1),
      'a/.x.service': text(1),
      'a/conf.d/a.conf': 'a',
      'a/old/x.service': text(1),
      'a/web.service.d/1.conf.orig': text(1),
    },
    { web: text(0) },
  ],
  [
    '/dev/null takes away a drop-in',
    { ...web, 'a/web.service.d/1.conf': text(1), 'b/web.service.d/1.conf': masked },
    { web: text(0) },
  ],
  [
    '/dev/null takes away an instance',
    { ...template, 'a/muster.yaml': 'units: {web@: 2}', 'b/web@1.service': masked },
    { 'web@': text(0), 'web@2': null },
  ],
  [
    '/dev/null takes away a template with its instances and drop-ins',
    {
      ...web,
      ...template,
      'a/muster.yaml': 'units: {web@: 2}',
      'a/web@x.service': '-> web@.service',
      'a/web@.service.d/1.conf': text(1),
      'b/web@.service': masked,
    },
    { web: text(0) },
  ],
  [
    'a link to the template follows that of the last layer',
    { ...template, 'a/web@x.service': '-> web@.service', 'b/web@.service': text(1) },
    { 'web@': text(1), 'web@x': null },
  ],
  [
    'a link finds the template of another layer',
    { ...template, 'b/web@x.service': '-> web@.service' },
    { 'web@': text(0), 'web@x': null },
  ],
  [
    'links are followed inside the repository',
    {
      '.git/HEAD': '',
      'c/x': text(0),
      'c/d/1.conf': text(1),
      'a/web.service': '-> ../c/x',
      'a/web.service.d': '-> ../c/d',
    },
    { web: text(0, 1) },
  ],
  [
    'links are followed between layers',
    { ...web, 'b/x.service': '-> ../a/web.service' },
    { web: text(0), x: text(0) },
  ],
  [
    'a layer may leave out an instance that has drop-ins',
    {
      ...template,
      'a/muster.yaml': 'units: {web@: 2}',
      'a/web@2.service.d/1.conf': text(1),
      'b/muster.yaml': 'units: {web@.service: 1}',
    },
    { 'web@': text(0), 'web@1': null },
  ],
  [
    'names of instances stay as they are written',
    { ...template, 'a/muster.yaml': 'units: {web@: [01, 1.10]}' },
    { 'web@': text(0), 'web@01': null, 'web@1.10': null },
  ],
])('%s', async (_, files, expected) => {
  const { units } = await read(files);
  expect(units.map((unit) => [unit.name.replace('.service', ''), unit.text])).toEqual(
    Object.entries(expected),
  );
});

test.each<[string, Files[string], string]>([
  ['x.service', Buffer.from('[Unit]\nA=é', 'latin1'), 'x.service:2: it is not text in UTF-8'],
  ['x.service', '', 'x.service: it has no options'],
  ['x.service', 'version https://git-lfs.github.com/spec/v1\n', 'x.service:1: it is a pointer'],
  ['x.service', '-> x.service', 'x.service: too many symbolic links'],
  ['x.service', '-> gone', 'x.service: it is a link to a file that does not exist'],
  ['x.service', '-> ../ab/1.conf', 'x.service: it is a link out of'],
  ['web.service.d', '-> ../ab', 'web.service.d: it is a link out of'],
  ['muster.yaml', '-> ../ab/1.conf', 'muster.yaml: it is a link out of'],
  ['x\x1b.service', text(0), 'x\\x1b.service: invalid character'],
  ['web.SERVICE', text(0), 'web.service: a/web.SERVICE is the unit web.service as well'],
  ['x.servcie', text(0), 'x.servcie: its name does not end in the type of a unit'],
  ['x.timr', '[Timer]\n', 'x.timr: its name'],
  ['x.service.txt', text(0), 'x.service.txt: its name'],
  ['muster.yml', '', 'muster.yml: it is not read'],
  ['web.service.d/1.conf', '\nNice=1', 'web.service.d/1.conf:2: "Nice=..." stands before'],
  ['web.service.d/1.cnf', text(1), 'web.service.d/1.cnf: the name of a drop-in'],
  ['service.d/1.conf', text(1), 'service.d: drop-ins for several units'],
  ['web-.service.d/1.conf', text(1), 'web-.service.d: drop-ins for several units'],
  ['wep.service.d/1.conf', text(1), 'wep.service.d: there is no unit wep.service'],
  ['web@1.service.d/1.conf', text(1), 'web@1.service.d: there is no instance'],
  ['web.d/1.conf', text(1), 'web.d: it is not read: rename it to web.service.d'],
  ['web.service.wants/x.service', text(1), 'web.service.wants/x.service: systemd reads only links'],
  ['web.service.upholds/x.service', '-> ../web.service', 'web.service.upholds: only directories'],
])('the file %j is refused (%#)', async (name, content, expected) => {
  const files = { ...web, ...template, 'ab/1.conf': text(1), [`a/${name}`]: content };
  expect(await problems(files)).toEqual([expect.stringContaining(`a/${expected}`)]);
});

test.each<[Files, string]>([
  [{}, 'a: no such file or directory'],
  [{ a: '' }, 'a: not a directory'],
  [{ ...web, 'b/README': '' }, 'b: it has no unit file'],
  [
    { 'a/x/web.service': text(0), 'a/y/z/db.container': '', 'a/doc/README': '' },
    'has unit files: a/x, a/y/z',
  ],
  [{ 'a/muster.yaml': 'project: a', 'a/x/web.service': text(0) }, 'has unit files: a/x'],
  [{ 'a/muster.yaml': 'project: a' }, 'a: there is no unit file'],
  [{ ...web, 'b/web.service': masked }, 'a, b: there is no unit file'],
  [{ '.git/config': text(0), 'a/x.service': '-> ../.git/config' }, 'it is a link out of'],
])('the directories %j are refused', async (files, expected) => {
  expect(await problems(files)).toEqual([expect.stringContaining(expected)]);
});

test.each([
  ['project: Shop', '1: the name of a project'],
  ['project: a\nunit:', '2: the key "unit" is unknown'],
  ['project: a\n---\nunits:', '2: it is not valid YAML: a second document'],
  ['units:\n\tweb: loaded', '2: it is not valid YAML'],
  ['units:\n  - web', '2: lines such as'],
  ['units:\n  web: 3', '2: web.service can be launched, loaded or inactive: only a template'],
  ['units:\n  wep: loaded', '2: there is no unit file for wep.service; did you mean web.service?'],
  ['units:\n  web: loaded\n  web.service: loaded', '3: web.service is in line 2 already'],
  ['units:\n  web@:', '2: the template web@.service takes'],
  ['units:\n  web@: -1', '2: the template web@.service takes'],
  ['units:\n  web@: 10001', '2: the template web@.service takes'],
  ['units:\n  web@: launched', '2: the template web@.service takes'],
  ['units:\n  web@: loaded', '2: the template web@.service can be loaded only with Global=true'],
  ['units:\n  web@:\n    - a\n    - a', '4: web@a.service: it is in the list twice'],
  ['units:\n  web@: [a/b]', '2: web@a/b.service: invalid character'],
])('the muster.yaml %j is refused', async (yaml, expected) => {
  expect(await problems({ ...web, ...template, 'a/muster.yaml': yaml })).toEqual([
    expect.stringContaining(`a/muster.yaml:${expected}`),
  ]);
});

test('all problems are named, and neither a pipe nor a huge file is read', async () => {
  writeFiles(root, web);
  truncateSync(path.join(root, 'a/web.service'), 2 ** 30);
  execFileSync('/usr/bin/mkfifo', [path.join(root, 'a/pipe.service')]);
  expect(await problems({})).toEqual([
    'a/pipe.service: it is not a regular file',
    'a/web.service: larger than 16M',
  ]);
});

test('states come from muster.yaml, or else from what starts a unit', async () => {
  const { project, units } = await read({
    ...web,
    ...template,
    'a/web.timer': '[Timer]\nOnCalendar=daily',
    'b/web.timer.d/1.conf': '[Timer]\nUnit=%p-job.service',
    'a/web-job.service': text(0),
    'a/each.socket': '[Socket]\nAccept=yes',
    'a/each@.service': '[X-Fleet]\nGlobal=true',
    'a/job@.path': '[Path]\nPathExists=/a',
    'a/job@.service': text(0),
    'a/muster.yaml': 'project: a\nunits: {web@: 0, job@: 2, job@.path: 1, web.timer: loaded}',
    'b/muster.yaml': 'project: b\nunits: {web.timer: inactive}',
  });
  expect(project).toBe('b');
  expect(
    units.map((unit) => `${unit.name} ${unit.desiredState}${unit.isCounted ? ' counted' : ''}`),
  ).toEqual([
    'each.socket launched',
    'each@.service loaded',
    'job@.path inactive counted',
    'job@.service inactive counted',
    'job@1.path launched',
    'job@1.service loaded',
    'job@2.service launched',
    'web-job.service loaded',
    'web.service launched',
    'web.timer inactive',
    'web@.service inactive counted',
  ]);
});

test('each line of the merged text leads back to its file', async () => {
  const { units } = await read({
    'a/web.service': '# a\n[Unit]\nA=1 \\\n# b\n 2\n[Service]\nB=1\n',
    'a/web.service.d/1.conf': '[Service]\nC=1\n[Unit]\nD=1\n',
  });
  const places = units.flatMap((unit) =>
    [...optionsWithLineNumbers(unit.text ?? '')].map(({ name, line }) => {
      const place = locationOfMergedLine(unit, line);
      return `${name} ${path.basename(place.path)}:${place.line}`;
    }),
  );
  expect(places).toEqual(['A web.service:3', 'D 1.conf:4', 'B web.service:7', 'C 1.conf:2']);
});

test('the layer for a cluster without root gives the example web server a loopback address', async () => {
  const layers = ['units/hello', 'units/hello/loopback'];
  const { units } = await readUnitDirectories(
    layers.map((each) => path.join(import.meta.dirname, '../../../../..', each)),
  );
  expect(units.filter((unit) => unit.text === null).map(({ name }) => name)).toEqual([
    'web@1.service',
  ]);
  expect(units.find(({ name }) => name === 'web@.service')?.text).toContain('ADDRESS=127.0.0.1');
});

describe('what is beyond a limit is refused with one sentence [nightly]', () => {
  const lines = (count: number, line: (i: number) => string): string =>
    Array.from({ length: count }, (_, i) => `${line(i)}\n`).join('');
  const settings = (units: string): Files => ({ ...template, 'a/muster.yaml': `units:\n${units}` });
  const options = (count: number): string => `[Service]\n${'A=b\n'.repeat(count)}`;
  const dropIns = (count: number, content: string): Files =>
    Object.fromEntries(
      Array.from({ length: count }, (_, i) => [`a/web.service.d/${i}.conf`, content]),
    );

  test.each<[string, () => Files]>([
    [
      'more than 150000 keys, values and signs',
      () => settings(lines(50_000, (i) => `  u${i}: loaded`)),
    ],
    ['more than 500000 lines', () => settings('\n'.repeat(500_000))],
    ['nested more than 100 levels deep', () => settings(`  web@: ${'['.repeat(200)}`)],
    ['nested more than 100 levels deep', () => settings('- '.repeat(200))],
    ['keys and values have more than 4 MiB', () => settings(`  web@: "${'a'.repeat(5e6)}"`)],
    ['more than 100000 instances', () => settings(lines(11, (i) => `  t${i}@: 10000`))],
    [
      'more than 100000 instances',
      () =>
        settings(
          `  t@: &all [${lines(1000, (i) => `   ${i},`)}   ]\n${lines(100, (i) => `  t${i}@: *all`)}`,
        ),
    ],
    ['more than 100000 units', () => settings(lines(10, (i) => `  t${i}@: 10000`))],
    ['the unit file is too large', () => ({ 'a/web.service': options(300_000) })],
    [
      'the unit file is too large',
      () => ({ 'a/web.service': `[Service]\nA=${'b \\\n'.repeat(300_000)}` }),
    ],
    ['more than 1000000 options', () => ({ ...web, ...dropIns(9, options(120_000)) })],
    [
      'more than 5000000 options',
      () => ({ ...settings('  web@: 5000'), 'a/web@.service': options(1000) }),
    ],
    [
      'more than 256 MiB of options',
      () => ({
        ...settings('  web@: 1000'),
        'a/web@.service': `[Service]\nA=${'b'.repeat(300_000)}`,
      }),
    ],
  ])('%s', async (sentence, files) => {
    expect(await problems(files())).toEqual([expect.stringContaining(sentence)]);
  });

  const bundleOf = (count: number, content: string): FileSystemReader => ({
    list: () => Array.from({ length: count }, (_, i) => ({ name: `u${i}.service`, type: 'file' })),
    follow: () => ({ type: 'missing', name: '', isOutside: false }),
    read: () => Buffer.from(content),
  });

  test('too many entries, and too many comments', async () => {
    await expect(readUnitDirectories(['a'], bundleOf(500_001, ''))).rejects.toThrow(
      'a problem:\na: it has more than 500000 entries',
    );
    await expect(
      readUnitDirectories(['a'], bundleOf(9, `${text(0)}#${'a'.repeat(15e6)}`)),
    ).rejects.toThrow('more than 128 MiB together');
  });

  test('a whole project with an alias for each unit is below the limits', async () => {
    const entries = `  web@0: &state loaded\n${lines(9998, (i) => `  web@${i + 1}: *state`)}`;
    const { units } = await read(settings(entries));
    expect(units.filter(({ desiredState }) => desiredState === 'loaded')).toHaveLength(9999);
  });
});

describe('links in NAME.wants and NAME.requires', () => {
  const link = '-> /etc/systemd/system/web.service';
  const named = { ...web, 'a/muster.yaml': 'units: {web: loaded}' };
  const target = '[Unit]\nDescription=All\n';
  const enabled = `${text(0)}\n[Install]\nWantedBy=multi-user.target\n`;
  const atBoot = { 'a/multi-user.target.wants/web.service': link };

  test.each<[string, Files, (string | null)[]]>([
    ['a target of the host', { ...named, ...atBoot }, [enabled]],
    ['a line that exists', { ...named, ...atBoot, 'a/web.service': enabled }, [enabled]],
    [
      'a target of the directory',
      { ...named, 'a/all.target': target, 'a/all.target.requires/web.service': link },
      [`${target}Requires=web.service\n`, text(0)],
    ],
    [
      'a unit of the host',
      { 'a/all.target': target, 'a/all.target.wants/cron.service': link },
      [`${target}Wants=cron.service\n`],
    ],
    [
      'a link that a layer takes away',
      { ...web, ...atBoot, 'b/multi-user.target.wants/web.service': masked },
      [text(0)],
    ],
  ])('%s', async (_, files, texts) => {
    expect((await read(files)).units.map((unit) => unit.text)).toEqual(texts);
  });

  test('muster.yaml has to name the unit', async () => {
    expect(await problems({ ...web, ...atBoot })).toEqual([
      expect.stringContaining('add "web: launched" or "web: loaded"'),
    ]);
  });
});

test('no job counts as unused while a file that may need it cannot be parsed', () => {
  const hint = (more: string) => {
    writeFiles(root, {
      'a/job.service': '[Service]\nType=oneshot\n',
      'a/web.service': text(0) + more,
    });
    const { units } = inspectUnitDirectories([path.join(root, 'a')], {});
    return units.find(({ name }) => name === 'job.service')?.startHint;
  };
  expect(hint('')).toBe('unused-job');
  expect(hint('Restart always\n')).toBeUndefined();
});
