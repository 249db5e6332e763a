import { parseCgroupUnits } from './own-units.ts';

test.each<[string, string, string[]]>([
  ['a service', '0::/system.slice/once.service\n', ['system.slice', 'once.service']],
  [
    'ExecStopPost= of an instance',
    '0::/system.slice/system-web.slice/web@1.service/.control\n',
    ['system.slice', 'system-web.slice', 'web@1.service'],
  ],
  [
    'both versions of control groups',
    '12:pids:/system.slice/a.service\n1:name=systemd:/system.slice/a.service\n0::/\n',
    ['system.slice', 'a.service'],
  ],
  ['a name that systemd escapes', '0::/_cpu.service\n', ['cpu.service']],
  ['a name with a colon', '0::/system.slice/a:b.service\n', ['system.slice', 'a:b.service']],
  ['a mount', '0::/system.slice/srv-data.mount\n', ['system.slice', 'srv-data.mount']],
  [
    'a login',
    '0::/user.slice/user-0.slice/session-1.scope\n',
    ['user.slice', 'user-0.slice', 'session-1.scope'],
  ],
  ['no unit', '0::/\n', []],
])('%s', (_, text, units) => {
  expect([...parseCgroupUnits(text)]).toEqual(units);
});
