import { describeInstallFailure } from './apt-errors.ts';

test.each([
  ['no disk\n', ', after printing: no disk'],
  ['', ''],
])('a failed postinst with the output %j is described in words', (output, end) => {
  const log = `Setting up app (2) ...
${output}dpkg: error processing package app (--configure):
 installed app package post-installation script subprocess returned error exit status 3
E: Sub-process /usr/bin/dpkg returned an error code (1)`;
  expect(describeInstallFailure(log)).toBe(
    `the package app could not be set up: its post-installation script ended with status 3${end}`,
  );
});
