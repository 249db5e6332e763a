import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { createAuthorities, issueFirstServerCerts } from '@muster/trust/certificates';
import { createKey } from '@muster/trust/keys';
import { fetchEtcdVersion } from './peer-version.ts';

test("the version is read from a peer port that demands a server's certificate", async () => {
  const [key, now] = [createKey(), Date.now()];
  const machine = { id: 'm1', hostname: 'm1', address: '127.0.0.1' };
  const authorities = await createAuthorities('c', now);
  const { ca, cert } = await issueFirstServerCerts(authorities, { key, machine, now });
  const tls = { ca, cert, key };
  const server = createServer({ ...tls, requestCert: true }, ({ url }, response) => {
    if (url === '/version') response.end('{"etcdserver":"3.5.30"}');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  try {
    expect(await fetchEtcdVersion(url, tls, 5000)).toBe('3.5.30');
    expect(await fetchEtcdVersion(`${url}/silent`, tls, 100)).toBeNull();
  } finally {
    server.close();
  }
});
