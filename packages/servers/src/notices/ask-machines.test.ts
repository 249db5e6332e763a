import { once } from 'node:events';
import { createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext, runInThisContext } from 'node:vm';
import { createAuthorities } from '@muster/trust/certificates';
import { fetchEtcdReport, sendRestoreNotice } from './ask-machines.ts';
import type { MachineCallOptions } from './ask-machines.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

const calls = {
  fetchStoreReport: (options: MachineCallOptions) => fetchEtcdReport('127.0.0.1', options),
  sendRestoreNotice: (options: MachineCallOptions) =>
    sendRestoreNotice('127.0.0.1', { text: '', signature: '' }, options),
};

test.each(Object.entries(calls))(
  '%s times out on a silent machine, also after a garbage collection',
  async (_, call) => {
    const { api } = await createAuthorities('c', Date.now());
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const result = call({ tls: { ...api, ca: api.cert }, port, limitMs: 500 });
    const [socket] = (await once(server, 'connection')) as [Socket];
    try {
      collectGarbage();
      expect(await Promise.race([result, sleep(3000, 'still waiting', { ref: false })])).toBeNull();
    } finally {
      socket.destroy();
      server.close();
    }
  },
);

test('many concurrent calls with one signal cause no warning about listeners', async () => {
  const { api } = await createAuthorities('c', Date.now());
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  // The `process` of a test is a copy, and Node warns through the original.
  const original = runInThisContext('process') as NodeJS.Process;
  const warnings: string[] = [];
  const onWarning = ({ name }: Error) => warnings.push(name);
  original.on('warning', onWarning);
  const { signal } = new AbortController();
  const options = { tls: { ...api, ca: api.cert }, port, limitMs: 30_000, signal };
  try {
    await Promise.all(Array.from({ length: 20 }, () => fetchEtcdReport('127.0.0.1', options)));
    expect(warnings).not.toContain('MaxListenersExceededWarning');
  } finally {
    original.off('warning', onWarning);
    server.close();
  }
});
