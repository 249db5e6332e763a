// needs: jq
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { runShellCommand } from './shell-command.ts';

const page = readFileSync(join(__dirname, '../../../docs/guides/maintenance.md'), 'utf8');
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
