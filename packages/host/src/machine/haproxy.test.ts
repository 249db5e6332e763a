import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { haproxyVersionReader } from './haproxy.ts';

const directory = mkdtempSync(`${tmpdir()}/muster-haproxy-`);
afterAll(() => rmSync(directory, { recursive: true }));

test('HAProxy is asked once for each file, and less and less often while it does not answer', async () => {
  const read = haproxyVersionReader([directory]);
  const install = async (script: string, version: string): Promise<number> => {
    writeFileSync(`${directory}/runs`, '');
    const text = `#!/bin/sh\necho >>${directory}/runs\n${script}\n`;
    writeFileSync(`${directory}/haproxy`, text, { mode: 0o755 });
    for (let i = 0; i < 7; i += 1) expect(await read()).toBe(version);
    return readFileSync(`${directory}/runs`).length;
  };
  expect(await read()).toBeUndefined();
  expect(await install('echo HA-Proxy version 2.2.9-2 2023/12/23', '2.2.9')).toBe(1);
  expect(await install('exit 127', '2.2.9')).toBe(3);
  expect(await install('echo HAProxy version 3.0.11-1+deb13u1', '3.0.11')).toBe(1);
  rmSync(`${directory}/haproxy`);
  expect(await read()).toBeUndefined();
});
