import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { realTimer } from '@muster/core/runtime/timeout';
import { parseSshDestination } from '@muster/cli-base/connection/ssh-arguments';
import type { InspectStep } from './host-scripts.ts';
import { SshHost } from './ssh-host.ts';

const directory = mkdtempSync(`${tmpdir()}/muster-ssh-host-`);
let host: SshHost;

afterEach(() => host.close());
afterAll(() => rmSync(directory, { recursive: true }));

/** This ssh runs the startup commands and then its last argument on this computer, without sudo. */
function useHost(startup: string, clock = realTimer): void {
  const ssh = `#!/bin/bash\n${startup}\nPATH=${directory}:$PATH exec sh -c "\${@: -1}"\n`;
  writeFileSync(`${directory}/ssh`, ssh, { mode: 0o755 });
  writeFileSync(`${directory}/id`, '#!/bin/sh\necho 0\n', { mode: 0o755 });
  host = new SshHost(parseSshDestination('a'), {}, null, { clock, program: `${directory}/ssh` });
}

test('a greeting without a final newline is skipped', async () => {
  useHost('printf Welcome');
  await host.connect();
  const lines: string[] = [];
  expect(await host.read('check-root', { onLine: (line) => lines.push(line) })).toBe('');
  expect(lines).toEqual([]);
});

test('an unknown step fails', async () => {
  useHost('', { sleep: (_, signal) => realTimer.sleep(60_000, signal) });
  await expect(host.read('prob' as InspectStep)).rejects.toThrow('unknown step: prob');
});

test('a login and a step that hang end with an error', async () => {
  useHost('exec sleep 600', { sleep: () => Promise.resolve() });
  await expect(host.connect()).rejects.toThrow('has run no command within 3 minutes');
  await expect(host.read('probe')).rejects.toThrow('"probe" has not ended within 2 minutes');
});
