import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { manualTopic } from '@muster/core/runtime/manual';
import { builtPrograms } from '../testing/built-programs.ts';

const repository = path.resolve(import.meta.dirname, '../../../../..');
let alone: string;

// The program runs far from any docs folder, as the single executable does.
beforeAll(() => {
  alone = mkdtempSync(path.join(tmpdir(), 'muster-test-help-'));
  copyFileSync(path.join(builtPrograms(), 'musterctl.cjs'), path.join(alone, 'musterctl'));
  symlinkSync('musterctl', path.join(alone, 'fleetctl'));
}, 120_000);
afterAll(() => rmSync(alone, { recursive: true }));

function run(line: string) {
  const { status, stdout, stderr } = spawnSync(process.execPath, line.split(' '), {
    cwd: alone,
    encoding: 'utf8',
    env: { ...process.env, PAGER: 'echo paged' },
  });
  return { status, stdout, stderr };
}

test.each([
  ['musterctl help Route=', /^### Route=\n.*HOST.*Restart on change: no\./s],
  ['musterctl --timeout 5s help git', /^# .*git/],
  ['musterctl help secrets', /^# .*secrets/i],
  ['musterctl help backup', /^Usage: musterctl backup.*\n {2}musterctl help guides\/backup /s],
  ['musterctl help projects', /^Usage: musterctl rollout show.* help guides\/projects /s],
  ['musterctl help reboot', /Manual:\n {2}musterctl help guides\/maintenance .*\n$/],
  ['musterctl help updates', /Manual:\n.*guides\/os-updates .*\n.*guides\/reboots .*\n.*\n$/],
  ['musterctl help env', /help \[command\] .* help guides\/secrets /s],
  ['musterctl __complete fish -- help guides/gi', /^guides\/git\tDeploy with .*\n$/],
  ['musterctl help des', /^Usage: musterctl destroy/],
  ['fleetctl help topics', /"fleetctl help TOPIC"/],
])('%s', (line, output) => {
  expect(run(line)).toEqual({ status: 0, stdout: expect.stringMatching(output), stderr: '' });
});

test.each([
  ['../../etc/passwd', 'unknown command or topic'],
  ['internals/agent', 'unknown command or topic'],
  ['re', '"re" can be'],
])('help %s is a usage error', (word, message) => {
  const stderr = expect.stringContaining(message);
  expect(run(`musterctl help ${word}`)).toEqual({ status: 2, stdout: '', stderr });
});

test('every pointer to the manual in messages, unit files and pages leads somewhere', () => {
  const pointer = String.raw`(?<=manualPage\(')[^']+|(?<=musterctl help )\w[\w/=-]*`;
  const excluded = ['--exclude-dir=node_modules', '--exclude-dir=dist', '--exclude=*.test.ts'];
  const places = ['packages', 'packaging', 'units', 'docs', 'README.md'];
  const found = execFileSync('grep', ['-rhoIP', ...excluded, pointer, ...places], {
    cwd: repository,
    encoding: 'utf8',
  });
  const words = found
    .trim()
    .split('\n')
    .map((word) => (word.endsWith('.md') ? manualTopic(word) : word))
    // Words in capitals, such as VERB, are placeholders.
    .filter((word) => /[a-z]/.test(word));
  expect(words).toEqual(expect.arrayContaining(['guides/backup', 'guides/disaster-recovery']));
  const listed = new Set(run('musterctl help topics').stdout.match(/(?<=^ {2})\S+/gm));
  const others = [...new Set(words)].filter((word) => !listed.has(word));
  expect(others.filter((word) => run(`musterctl help ${word}`).status !== 0)).toEqual([]);
});
