import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readArguments } from './arguments.ts';
import { renderLine, savedAs } from './report.ts';

const read = (line: string) => readArguments(line.split(' ').filter((word) => word !== ''));

test('the default is the short run on the installed shape', () => {
  expect(read('')).toEqual({
    isQuick: false,
    isAll: false,
    shape: 'installed',
    only: null,
    parts: ['small', 'many', 'large'],
    against: null,
    nomad: null,
    isShort: false,
  });
});

test.each([
  ['--shape big', 'the shapes are installed and own-etcd'],
  [
    '--only nothing',
    'the cases that can run alone are apply, backup, blue-green, build, containers',
  ],
  ['--only start --quick', 'has no quick form'],
  ['--only names --shape installed', 'boots machines of its own'],
  ['--parts small', '--parts needs --only blue-green, files, deploy or nomad'],
  ['--nomad /bin/sh', '--nomad needs --only nomad'],
  ['--short', '--short needs --only nomad'],
  ['--only nomad --nomad /bin', 'it is no executable file'],
  ['--only nomad --nomad /bin/sh --parts small', 'the parts are idle, start'],
  ['--only deploy --parts small', '--parts small: the parts are names, routes, single'],
  ['--only files --parts small,big', '--parts big: the parts are small, many, large'],
  ['--all --only drain', '--all does not go with --only'],
  ['--all --against dir', '--all does not go with --against'],
  ['--against dir --only drain', 'only the case start can run alone'],
])('%s is refused', (line, problem) => {
  expect(() => read(line)).toThrow(problem);
});

test('--against needs the file that the shape runs', () => {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  const against = (...more: string[]) => readArguments(['--against', directory, ...more]);
  try {
    expect(() => against('--shape', 'own-etcd')).toThrow('it has no musterd.cjs');
    writeFileSync(join(directory, 'musterd.cjs'), '');
    expect(against('--shape', 'own-etcd').against).toBe(directory);
    expect(() => against()).toThrow('it has no muster.deb; scripts/build-release --deb');
    writeFileSync(join(directory, 'muster.deb'), '');
    expect(savedAs(against())).toBeNull();
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test.each([
  ['', 'latest'],
  ['--all', 'all'],
  ['--shape own-etcd', 'latest-own-etcd'],
  ['--all --shape own-etcd', 'all-own-etcd'],
  ['--quick', null],
  ['--all --quick', null],
  ['--only lost-server', null],
  ['--only nomad', null],
  ['--only nomad --nomad /bin/sh', 'nomad'],
  ['--only nomad --nomad /bin/sh --quick', null],
  ['--only nomad --nomad /bin/sh --short', null],
  ['--only nomad --nomad /bin/sh --parts idle', null],
])('a run with "%s" is saved as %s', (line, name) => {
  expect(savedAs(read(line))).toBe(name);
});

test('the line of a row has its baseline and ratio, if there are any', () => {
  const row = { what: 'start', measured: '3 s', floor: '2 s', ratio: 1.5 };
  expect(renderLine(row)).toBe('start: 3 s | baseline 2 s | ratio 1.50');
  expect(renderLine({ ...row, floor: null, ratio: null })).toBe('start: 3 s');
});
