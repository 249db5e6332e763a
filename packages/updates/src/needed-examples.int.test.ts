// needs: jq
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { runShellCommand } from './shell-command.ts';

const page = readFileSync(join(import.meta.dirname, '../../../docs/guides/reboots.md'), 'utf8');
const examples = [...page.matchAll(/```yaml\n(updates:\n[^]*?)```/g)].map(([, yaml = '']) =>
  String(parse(yaml).updates.needed),
);

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'muster-needed-'));
  symlinkSync('/usr/bin/jq', join(directory, 'jq'));
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Runs the example for a program, which this script stands in for. null: it is not installed. */
async function answer(program: string, script: string | null): Promise<string> {
  const command = examples.find((each) => each.includes(program));
  if (command === undefined) throw new Error(`the manual has no example with ${program}`);
  if (script !== null)
    writeFileSync(join(directory, program), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const { status } = await runShellCommand(command, 30_000, { PATH: directory });
  return ['yes', 'no'][status ?? -1] ?? 'unknown';
}

describe.each([
  ['needrestart', 'NEEDRESTART-KSTA: 3', 'NEEDRESTART-KSTA: 1'],
  ['bootc', '{"status":{"staged":{}}}', '{"status":{"staged":null}}'],
  ['rpm-ostree', '{"deployments":[{"staged":true},{}]}', '{"deployments":[{"staged":false}]}'],
])("the manual's command for %s", (program, yes, no) => {
  test.each([
    ['has an update', `echo '${yes}'`, 'yes'],
    ['has none', `echo '${no}'`, 'no'],
    ['fails', 'exit 1', 'unknown'],
    ['fails after its output', `echo '${yes}'; exit 1`, 'unknown'],
    ['prints nothing', 'exit 0', 'unknown'],
    ['is missing', null, 'unknown'],
  ])('if the program %s', async (_, script, expected) => {
    expect(await answer(program, script)).toBe(expected);
  });
});

// These are the last lines and the statuses of dnf 4.23 and systemd 257.
test.each([
  ['dnf', 'Reboot is required to fully utilize these updates.', 1, 'yes'],
  ['dnf', 'Reboot should not be necessary.', 0, 'no'],
  ['dnf', 'No such command: needs-restarting. Please use /usr/bin/dnf --help', 1, 'unknown'],
  ['dnf', '', 0, 'unknown'],
  ['systemd-sysupdate', "Newest installed version '2' is newer than booted version '1'.", 0, 'yes'],
  ['systemd-sysupdate', "Newest installed version '1' matches booted version '1'.", 1, 'no'],
  ['systemd-sysupdate', "Newest installed version '2' is older than booted version '3'.", 1, 'no'],
  ['systemd-sysupdate', 'No transfer definitions found.', 1, 'unknown'],
  ['systemd-sysupdate', '/etc/os-release lacks IMAGE_VERSION= field.', 1, 'unknown'],
])('if %s says "%s" with status %i, the answer is %s', async (program, text, status, expected) => {
  const stream = program === 'dnf' ? 1 : 2;
  expect(await answer(program, `echo "${text}" >&${stream}; exit ${status}`)).toBe(expected);
});

test("the manual's command for dnf does not take a missing program for an answer", async () => {
  expect(await answer('dnf', null)).toBe('unknown');
});
