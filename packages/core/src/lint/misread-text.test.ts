import { checkUnitFile } from './check-unit-file.ts';
import { parseUnitFile } from '../unit-file/parser.ts';

const warningsOf = (text: string): readonly string[] =>
  checkUnitFile(parseUnitFile(`[Service]\nExecStart=/bin/true\n${text}`), 'a.service').warnings;

test.each(['X-fleet', 'x-fleet', 'XFleet', 'X-Flet', 'X-Fleet ', 'X-Muster', 'Fleet'])(
  '[%s] causes a warning',
  (section) => {
    expect(warningsOf(`[${section}]\nGlobal=true\n`)).toEqual([
      `section [${section}] has no effect: [X-Fleet] may be meant`,
    ]);
  },
);

test.each(['X-Fleet', 'X-Other', 'X-Helm'])('[%s] causes no warning', (section) => {
  expect(warningsOf(`[${section}]\nMachineMetadata=a=b\n`)).toEqual([]);
});

test('characters that look like a space are named', () => {
  expect(warningsOf('[X-Fleet]\nMachineMetadata=region=eu\u00A0\n')).toEqual([
    'MachineMetadata in [X-Fleet] contains the invisible character U+00A0, which is not a space',
  ]);
  expect(warningsOf('[Unit]\nDescription=a\u00A0b\n')).toEqual([]);
});

test.each([
  ['ExecStop=/bin/sleep 5 # a while', 'Service', 'ExecStop'],
  ['User=x # note', 'Service', 'User'],
  ['EnvironmentFile=-/x #note', 'Service', 'EnvironmentFile'],
  ['[X-Fleet]\nMachineMetadata=region=eu # Frankfurt', 'X-Fleet', 'MachineMetadata'],
])('a comment behind a value causes a warning: %j', (text, section, name) => {
  expect(warningsOf(`${text}\n`)).toEqual([
    `${name} in [${section}] contains a "#", which begins no comment here: put comments on a line of their own`,
  ]);
});

test.each([
  "ExecStop=/bin/sh -c 'a # b'",
  'ExecStop=/bin/x --colour #fff',
  'ExecStop=/bin/x a#',
  'Environment="A=b # c" D=#fff',
  'StandardInputText=echo a # b',
  '[X-Other]\nA=b # c',
])('not a comment: %s', (text) => expect(warningsOf(`${text}\n`)).toEqual([]));
