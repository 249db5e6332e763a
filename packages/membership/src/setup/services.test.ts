import { systemdSelinuxWarnings } from './services.ts';

const maps = (version: number): string =>
  `7f00 r-xp /usr/lib/systemd/libsystemd-shared-${version}.so`;

test.each([
  [maps(252), '', []],
  ['', '0', []],
  [maps(249), '', [expect.stringContaining('systemd 249 skips LoadCredential=NAME')]],
  [maps(257), '1', [expect.stringContaining('SELinux is enforcing')]],
])('%s with SELinux at "%s" gets the right warnings', (text, enforce, expected) => {
  expect(systemdSelinuxWarnings(text, enforce)).toEqual(expected);
});
