import { optionsWithLineNumbers } from '@muster/core/unit-file/parser';
import { findLineOfMessage } from '@muster/cli-base/output/line-of-message';
import { verifyUnit } from './verify-unit.ts';
import type { LintFinding } from './verify-unit.ts';

const error = (line: number | null, message: string): LintFinding => ({
  line,
  severity: 'error',
  message,
});
const service = '[Service]\nExecStart=/bin/true\n';

test.each<[string, string, string, LintFinding[]]>([
  ['a good file', 'web.service', service, []],
  [
    'a name that belongs to the host',
    'systemd-web.service',
    service,
    [error(null, 'systemd-web.service belongs to systemd on every machine')],
  ],
  [
    'a name that is none',
    'we b.service',
    service,
    [error(null, "invalid character ' ' in unit name")],
  ],
  [
    'a line that is no option',
    'web.service',
    `# \n${service}nonsense\n`,
    [error(4, '"nonsense" is not an option: it has no "="')],
  ],
  ['no options', 'a.target', '\n', [error(null, 'the unit file contains no options')]],
  [
    'options that exclude each other, and one that is unknown',
    'web.service',
    `${service}\n[X-Fleet]\nConflict=a\nGlobal=true\nMachineOf=db.service\n`,
    [
      error(
        5,
        'Conflict in [X-Fleet] is not known and has no effect; the nearest known option is Conflicts',
      ),
      error(6, 'Global cannot be used with Peers'),
    ],
  ],
  [
    'a warning is no problem',
    'web.service',
    `[Unit]\nDescription=a\nRequires=db.service\n${service}`,
    [
      {
        line: 3,
        severity: 'warning',
        message:
          'Requires=db.service without MachineOf=db.service: if it is a unit of the cluster it may be on another machine',
      },
    ],
  ],
])('%s', (_, name, text, findings) => {
  expect(verifyUnit(name, text)).toEqual(findings);
});

const located = [
  ...optionsWithLineNumbers(`[Unit]
Conflicts=a.service
Requires=b.service

[Service]
ExecStart=/bin/true

[X-Fleet]
Conflicts=c.service
MachineOf=b.service
[Odd]
Conflicts=x
[X-Fleet]
Ports=80 81
Ports=8080 "x-1, 8"
`),
];

test.each([
  ['Conflicts is wrong', 9],
  ['Conflicts of [Unit] is wrong', 2],
  ['a.service is in MachineOf and in Conflicts of [Unit]', 10],
  ['systemd ignores section [Odd] in a .service unit', 12],
  ['systemd ignores section [None] in a .service unit', null],
  ['systemd refuses a service without ExecStop=', null],
  ['Requires=b.service without MachineOf=b.service', 3],
  ['Ports=8 is wrong', 15],
  ['Ports=x-1 is wrong', 15],
  ['Ports=81 is wrong', 14],
  ['Ports=1 is not as the file has it', 14],
  ['Ports is wrong', 14],
])('finds the line of the message "%s": %p', (message, line) => {
  expect(findLineOfMessage(message, located)).toBe(line);
});

test('a file that systemd will not load is an error', () => {
  expect(verifyUnit('a.timer', '[Timer]\nPersistent=yes\n[Odd]\nA=b\n')).toContainEqual(
    error(null, 'systemd refuses a timer without an On… option'),
  );
});

test("a problem of [X-Fleet] does not hide podman's refusal", () => {
  const text =
    '[Container]\nImage=a.io/b:1.0\nImag=c\n[X-Fleet]\nGlobal=true\nMachineOf=db.service\n';
  expect(verifyUnit('a.service', text, { podmanRefusal: 'unsupported key Imag' })).toEqual([
    error(3, 'unsupported key Imag'),
    error(5, 'Global cannot be used with Peers'),
  ]);
});

test('each wrong route has its own line', () => {
  const routes = ['a.test 81', 'a.test', '%p.Test', '"a.test/a b"', 'a.test'];
  const text = `[Service]\nExecStart=/bin/a\n[X-Fleet]\nPorts=80\nRoute=${routes.join('\nRoute=')}\n`;
  expect(verifyUnit('a.service', text).map(({ line }) => line)).toEqual([5, 7, 8, 9]);
});
