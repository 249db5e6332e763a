import { readSystemdFindings } from './systemd-findings.ts';

/** Output of systemd 252. */
const output = `/tmp/x/bad.service:7: Failed to parse service restart specifier, ignoring: allways
/tmp/x/bad.service:8: Unknown key 'RestratSec' in section [Service], ignoring.
/tmp/x/bad.service:9: Unknown section 'Timer'. Ignoring.
/tmp/x/cal.timer:2: Failed to parse calendar specification, ignoring: every day at 3
cal.timer: Timer unit lacks value setting. Refusing.
Unit cal.timer has a bad unit file setting.
data.mount: Where= setting doesn't match unit name. Refusing.
Unit data.mount has a bad unit file setting.
/tmp/x/a:b.service:2: Unbalanced quoting, ignoring: "/bin/echo "a"
a:b.service: Unit configuration has fatal error, unit will not be started.
Unit a:b.service has a bad unit file setting.
/tmp/x/tpl@.service:3: Unknown key 'Nope' in section [Service], ignoring.
tpl@i.service: Service is of type D-Bus but no D-Bus service name has been specified. Refusing.
ask.socket: Failed to create ask.socket/start: Unit sysinit.target not found.
ask.socket: service ask@internal.service not loaded, socket cannot be started.
bad.service: Command /no/such/program is not executable: No such file or directory
/usr/lib/systemd/system/other.service:3: Unknown key 'Nope' in section [Service], ignoring.
`;

const filesOf = (...units: string[]) => new Map(units.map((unit) => [unit, '[Service]\nNice=1\n']));

test('problems of the files are found, and units missing on this machine are left out', () => {
  const units = ['bad.service', 'cal.timer', 'data.mount', 'a:b.service', 'tpl@.service'];
  expect(readSystemdFindings(output, filesOf(...units, 'ask.socket'))).toEqual(
    new Map([
      [
        'bad.service',
        [
          {
            line: 7,
            message: 'systemd: Failed to parse service restart specifier, ignoring: allways',
          },
          {
            line: 8,
            message: "systemd: Unknown key 'RestratSec' in section [Service], ignoring",
          },
        ],
      ],
      [
        'cal.timer',
        [
          {
            line: 2,
            message: 'systemd: Failed to parse calendar specification, ignoring: every day at 3',
          },
          {
            line: null,
            message: 'systemd: Timer unit lacks value setting, refusing',
            isRefusal: true,
          },
        ],
      ],
      [
        'data.mount',
        [
          {
            line: null,
            message: "systemd: Where= setting doesn't match unit name, refusing",
            isRefusal: true,
          },
        ],
      ],
      [
        'a:b.service',
        [
          { line: 2, message: 'systemd: Unbalanced quoting, ignoring: "/bin/echo "a"' },
          {
            line: null,
            message: 'systemd: The unit file has a bad setting, refusing',
            isRefusal: true,
          },
        ],
      ],
      [
        'tpl@.service',
        [
          { line: 3, message: "systemd: Unknown key 'Nope' in section [Service], ignoring" },
          {
            line: null,
            message:
              'systemd: Service is of type D-Bus but no D-Bus service name has been specified, refusing',
            isRefusal: true,
          },
        ],
      ],
    ]),
  );
});

test('other lines are ignored', () => {
  expect(readSystemdFindings('Failed to initialize manager: x\n\n', filesOf('x'))).toEqual(
    new Map(),
  );
});

test.each([
  ['Environment', 'Invalid environment assignment, ignoring', ': sesame'],
  ['Environment', 'Invalid syntax, ignoring', ': "A=sesame'],
  ['Environment', 'Failed to resolve specifiers', ' in A=sesame%z, ignoring: Invalid slot'],
  ['PassEnvironment', 'Invalid environment name for PassEnvironment, ignoring', ': A=sesame'],
  ['ExecStartPre', 'Unbalanced quoting, ignoring', ': "/bin/true "--password=sesame"'],
  ['ExecStart', 'Failed to resolve unit specifiers', ' in --password=sesame%z: Invalid slot'],
  ['ExecStop', 'Ignoring unknown escape sequences', ': "--password=ses\\qame"'],
  ['ExecStart', 'Empty path in command line, ignoring', ": '- --password=sesame'"],
  ['SetCredential', "Can't unescape", ' "ses\\qame", ignoring: Invalid argument'],
  ['StandardInputText', 'Failed to decode C escaped text', " 'ses\\qame', ignoring: Invalid"],
  ['ExecStrat', "Unknown key 'ExecStrat' in section [Service], ignoring", ''],
])('the finding for %s is only "%s"', (option, message, rest) => {
  const files = new Map([['a.service', `[Service]\n${option}=a \\\n b\nNice=1\n`]]);
  const found = readSystemdFindings(`/tmp/a.service:3: ${message}${rest}`, files);
  expect(found.get('a.service')).toEqual([{ line: 3, message: `systemd: ${message}` }]);
});
