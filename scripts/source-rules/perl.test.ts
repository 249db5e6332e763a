import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { undoProgram } from '../../packages/updates/src/undo/update-undo.ts';
import { packages } from './sources.ts';

const program = undoProgram();
const folder = join(packages, 'updates/src/undo');
const files = readdirSync(folder)
  .filter((name) => name.endsWith('.pl'))
  .map((name) => ({ name, text: readFileSync(join(folder, name), 'utf8') }));

/** Compiles a program without running it, and returns all errors and warnings. */
function findProblems(text: string): string[] {
  const args = ['-I', import.meta.dirname, '-MUndefinedCalls', '-wc', '-'];
  const env = { PATH: process.env['PATH'] };
  const { error, status, stderr } = spawnSync('perl', args, { input: text, env, encoding: 'utf8' });
  if (error !== undefined) throw new Error(`cannot run perl: ${error.message}. ${stderr ?? ''}`);

  const problems = stderr.split('\n').filter((line) => line !== '' && line !== '- syntax OK');
  return status === 0 ? problems : [...problems, `perl has ended with status ${status}`];
}

/** Adds `#line` comments, so that Perl's messages name the files instead of the joined program. */
function withFileNames(joined: string): string {
  return files.reduce(
    (result, { name, text }) => result.replace(text, () => `#line 1 "${name}"\n${text}`),
    joined,
  );
}

test('the undo program contains every Perl file of its folder', () => {
  expect(files.filter(({ text }) => !program.includes(text)).map(({ name }) => name)).toEqual([]);
});

test('the undo program compiles without warnings, and calls only functions that exist', () => {
  expect(findProblems(withFileNames(program))).toEqual([]);
});

test('a misspelt call in the undo program is reported with its file', () => {
  const misspelt = withFileNames(program).replace('  reboot_at_once();', '  reboot_at_onec();');
  expect(findProblems(misspelt)).toEqual([
    expect.stringMatching(/^Undefined function main::reboot_at_onec at \w+\.pl line \d+\.$/),
  ]);
});

test.each([
  ['at the top level', 'typo();'],
  ['in a function', 'sub outer { return 1 if typo(2) }'],
  ['in an anonymous function', 'sub outer { return sub { sub { typo() } } }'],
  ['in a reference', String.raw`my %verbs = (verb => \&typo);`],
  ['in a block', 'my @all = map { eval { typo($_) } } 1, 2;'],
  ['in a substitution', 's/(a)/typo($1)/e;'],
  ['in a module', 'use POSIX (); POSIX::typo();'],
  ['without parentheses', 'my $argument; typo $argument;'],
])('an undefined function is found %s', (_, text) => {
  expect(findProblems(text)).toEqual([expect.stringMatching(/^Undefined \w+ \S*typo at /)]);
});

test.each([
  ['a syntax error', 'if (1) {', 'Missing right curly'],
  ['a warning', 'my $twice; my $twice;', 'masks earlier declaration'],
])('%s is found', (_, text, message) => {
  expect(findProblems(text).join('\n')).toContain(message);
});
