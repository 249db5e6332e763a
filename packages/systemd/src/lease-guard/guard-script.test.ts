import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { leaseGuardUnitName } from '../files/lease-binding.ts';
import leaseGuardScript from './lease-guard.sh' with { type: 'text' };

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'muster-test-guard-'));
  mkdirSync(join(directory, 'fenced'));
  writeFileSync(join(directory, 'lease-guard'), leaseGuardScript);
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Runs the guard with this script in place of systemctl. The script can keep files in $own. */
function run(verb: string, systemctl: string): { output: string; calls: string } {
  const command = join(directory, 'systemctl');
  const calls = join(directory, 'calls');
  writeFileSync(calls, '');
  writeFileSync(command, `#!/bin/sh\nown=${directory}\necho "$*" >>${calls}\n${systemctl}`);
  chmodSync(command, 0o755);
  const script = join(directory, 'lease-guard');
  const output = execFileSync('/bin/sh', [script, verb, directory, command], { timeout: 20_000 });
  return { output: String(output), calls: readFileSync(calls, 'utf8') };
}

/** Answers from the fourth call on. The lease-bound unit is up until it is killed. */
const answersLate = `
echo >>"$own/count"
[ "$(wc -l <"$own/count")" -gt 3 ] || exit 1
case $* in
  *BoundBy*) echo 'b.service "a\\\\x2d1.service"' ;;
  list-units*)
    if [ -e "$own/killed" ]; then state=failed; else state=active; fi
    printf '%s loaded %s dead Some unit\\n' b.service inactive 'a\\x2d1.service' "$state" host.service active ;;
  kill*) : >"$own/killed" ;;
esac
`;

test('the guard does not end while systemd gives no answer', () => {
  const { calls } = run('end', answersLate);
  expect(calls).toContain('kill --signal=KILL -- a\\x2d1.service\n');
});

test('units that were up when the lease ended are marked as fenced', () => {
  writeFileSync(join(directory, 'count'), '\n\n\n');
  run('watch', answersLate);
  const noted = execFileSync('ls', [join(directory, 'fenced')]);
  expect(String(noted)).toBe('a\\x2d1.service\n');
});

test('the guard notes that it ends before it calls systemctl, until a new one has a lease', () => {
  run('watch', '[ ! -e "$own/ending" ] || : >"$own/noted-before"');
  expect(readdirSync(directory)).toContain('noted-before');
  expect(() => run('check', ':')).toThrow('Command failed');
  expect(readdirSync(directory)).toContain('ending');
  writeFileSync(join(directory, 'lease'), '99999999999 99999999999\n');
  run('check', ':');
  expect(readdirSync(directory)).not.toContain('ending');
});

test('the guard calls systemctl twice, however many units there are', () => {
  const many = Array.from({ length: 2_500 }, (_, i) => `u${i}.service`);
  const { calls } = run(
    'watch',
    `case $* in
      *BoundBy*) echo '${many.join(' ')}' ;;
      list-units*) printf '%s loaded active running Some unit\\n' ${many.join(' ')} ;;
    esac`,
  );
  expect(calls.split('\n')).toHaveLength(3);
  expect(readdirSync(join(directory, 'fenced'))).toHaveLength(many.length);
});

test('the guard ends at once if no unit is lease-bound', () => {
  const { calls } = run('end', ':');
  expect(calls).toBe(`show --property=BoundBy --value ${leaseGuardUnitName}\n`);
});

test('an unknown step fails', () => {
  expect(() => run('chek', ':')).toThrow('unknown step: chek');
});
