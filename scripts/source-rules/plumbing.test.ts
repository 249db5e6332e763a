import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { allPackages, filesWith, packages, productSources } from './sources.ts';

const ofMusterctl = allPackages
  .filter(({ directory }) => directory.startsWith(join(packages, 'musterctl')))
  .map(({ name }) => name);
const musterd = productSources.filter(({ packageName }) => !ofMusterctl.includes(packageName));

// AbortSignal.any leaks memory if its result keeps a listener and a source lives on.
test('musterd uses linkSignals, not AbortSignal.any', () => {
  expect(filesWith(/AbortSignal\.any\(/, musterd)).toEqual([]);
});

test('musterd starts programs with runProgram and startProgram', () => {
  expect(filesWith(/^import (?!type)[^;]*'node:child_process'/m, musterd)).toEqual([
    // systemd-notify is the one program that needs NOTIFY_SOCKET.
    'daemon/service-manager/sd-notify.ts',
    'systemd/programs/run-program.ts',
    // A terminal is interactive, and has neither a timeout nor collected output.
    'systemd/runs/run-streams.ts',
  ]);
});

// It may use IncomingMessage, which is also the response to its own requests to other machines.
test('control answers no HTTP requests', () => {
  const control = productSources.filter(({ packageName }) => packageName === 'control');
  expect(filesWith(/\b(?:ServerResponse|RequestListener|createServer)\b/, control)).toEqual([]);
});

test.each(allPackages)(
  'the package $name states its job, in the same words as the architecture page',
  ({ name, directory }) => {
    const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');
    const { description } = JSON.parse(read(directory, 'package.json')) as { description: string };
    const rows = read(packages, '../docs/internals/architecture.md')
      .replaceAll('`', '')
      .replace(/ +/g, ' ');
    expect(rows).toContain(`| ${name} | ${description} |`);
  },
);
