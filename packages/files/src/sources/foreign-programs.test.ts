import { readFileSync } from 'node:fs';
import { findForeignPrograms, foreignProgramWarnings, platformOf } from './foreign-programs.ts';

const header = (hex: string): Buffer => Buffer.from(hex.padEnd(40, '0'), 'hex');
const program = { path: 'app', isExecutable: true };

test('the first bytes tell the platform of programs and libraries', () => {
  const own = process.arch === 'x64' ? 'x86-64' : process.arch;
  expect(platformOf(program, readFileSync('/bin/sh'))).toBe(own);
  expect(platformOf({ path: 'a.node', isExecutable: false }, header('cffaedfe0c'))).toBe('macOS');
  expect(platformOf(program, header('cafebabe00000002'))).toBe('macOS');
  expect(platformOf(program, header('cafebabe00000041'))).toBeNull();
  expect(platformOf({ path: 'downloads/app', isExecutable: false }, header('cffaedfe'))).toBeNull();
  expect(platformOf(program, Buffer.from('#!/bin/sh'))).toBeNull();
});

test.each([
  ['app:arm64', 'app'],
  ['app:macOS', 'app'],
  ['linux/app:x86-64 mac/app:macOS', undefined],
  ['node_modules/a/mac.node:macOS node_modules/a/linux.node:x86-64', undefined],
  ['node_modules/@a/mac/a.node:macOS node_modules/@a/linux/a.node:x86-64', undefined],
  ['node_modules/a/linux.node:x86-64 node_modules/b/b.node:macOS', 'node_modules/b/b.node'],
  ['node_modules/fsevents/fsevents.node:macOS', undefined],
])('of %s, machines with x86-64 cannot run %s', (files, expected) => {
  const programs = files.split(' ').map((each) => {
    const [path = '', platform = ''] = each.split(':');
    return { path, platform };
  });
  expect(findForeignPrograms(programs, ['x86-64'])[0]?.path).toBe(expected);
});

test.each([
  ['node_modules/a/a.node', 'Windows'],
  ['bin/app', 'Windows'],
  ['App.dll', null],
  ['site-packages/pip/t64.exe', null],
])('%s with the header MZ counts as built for %s', (path, platform) => {
  expect(platformOf({ path, isExecutable: true }, header('4d5a90'))).toBe(platform);
});

test('a mixed cluster needs a build for each processor, unless the unit selects machines', () => {
  const mixed = ['x86-64', 'arm64'];
  const both = mixed.map((platform) => ({ path: `${platform}/app`, platform }));
  expect(foreignProgramWarnings(both.slice(0, 1), mixed, true)).toEqual([
    { path: 'x86-64/app', problem: expect.stringContaining('on the machines with arm64') },
  ]);
  expect(foreignProgramWarnings(both.slice(0, 1), mixed, false)).toEqual([]);
  expect(foreignProgramWarnings(both, mixed, true)).toEqual([]);
});

test.each([
  ['x86-64', '--os=linux --cpu=x64 --libc=glibc'],
  ['arm64', '--os=linux --cpu=arm64 --libc=glibc'],
])("the warning about a Mac's module gives the command for %s", (architecture, options) => {
  const programs = [{ path: 'node_modules/a/a.node', platform: 'macOS' }];
  expect(foreignProgramWarnings(programs, [architecture], true)[0]?.problem).toContain(options);
});
