// needs: curl
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createClock } from '../../../host/src/runtime/clock.ts';
import { createCertificateIssuers } from './create-issuers.ts';

/** The issuer's clock is 200 days ahead of that of the clients. */
const issuers = createCertificateIssuers({
  ...createClock(),
  now: () => Date.now() + 200 * 86_400_000,
});
const cwd = mkdtempSync(join(tmpdir(), 'muster-route-ca-'));
afterAll(() => rmSync(cwd, { recursive: true }));

async function run(program: string, args: string): Promise<string> {
  return (await promisify(execFile)(program, args.split(' '), { cwd })).stdout;
}

test.each(['shop.test', `${'a'.repeat(60)}.shop.test`])(
  'strict clients accept the certificate of %s',
  async (host) => {
    const authority = await issuers.createAuthority();
    const { pem } = await issuers.issueInternal(authority, host, { isLongBackdated: true });
    writeFileSync(join(cwd, 'ca.pem'), authority.cert);
    writeFileSync(join(cwd, 'host.pem'), pem);
    // Python makes these checks since 3.13.
    expect(
      await run('openssl', 'verify -x509_strict -purpose sslserver -CAfile ca.pem host.pem'),
    ).toContain('OK');
    const server = createServer({ key: pem, cert: pem }, (_, response) => response.end('hello'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const target = `${host}:${(server.address() as AddressInfo).port}`;
    const answer = run(
      'curl',
      `--noproxy * --cacert ca.pem --resolve ${target}:127.0.0.1 https://${target}/`,
    );
    expect(await answer.finally(() => server.close())).toBe('hello');
  },
);
