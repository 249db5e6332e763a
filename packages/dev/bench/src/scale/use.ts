import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:https';
import { createSecureContext } from 'node:tls';
import { createPeers, peerKeepAliveMs } from '@muster/control/common/peers';
import type { TlsMaterial } from '@muster/control/common/peers';
import { collectUsage } from '@muster/control/use/collect-usage';
import { openFakeRegistry } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { createAuthorities, issueFirstServerCerts } from '@muster/trust/certificates';
import { createKey } from '@muster/trust/keys';
import { machineDnsName } from '@muster/trust/names';
import type { Row } from '../row.ts';
import { clock } from './simulator.ts';

const unitNames = Array.from({ length: 20 }, (_, i) => `web@${i}.service`);
const idOf = (i: number): string => i.toString(16).padStart(32, '0');

/** Measures a server's rounds of `GET /v1/use`. In the first, each machine costs a real handshake with its own certificate. */
export async function useRows(count: number): Promise<Row[]> {
  const now = Date.now();
  const authorities = await createAuthorities('bench', now);
  const tlsOf = async (id: string): Promise<TlsMaterial> => {
    const key = createKey();
    const machine = { id, hostname: 'bench', address: '127.0.0.1' };
    const { ca, cert } = await issueFirstServerCerts(authorities, { key, machine, now });
    return { ca, cert, key };
  };
  const ids = Array.from({ length: count }, (_, i) => idOf(i + 1));
  const certificates = await Promise.all(ids.map(async (id) => [id, await tlsOf(id)]));
  const self = { machineId: idOf(0), hostname: 'bench', version: '0' };
  const registry = openFakeRegistry(new MemoryStore({ clock }), self);
  const peers = createPeers(await tlsOf(self.machineId), { registry: registry.access });
  // musterd has read the revocations long before a round.
  await registry.access.follow();
  const child = fork(process.argv[1] ?? '', ['--counters']);
  try {
    child.send(certificates);
    const [port]: unknown[] = await once(child, 'message');
    const presence = { apiUrl: `https://127.0.0.1:${Number(port)}` };
    const chosen = ids.map((machine) => ({ machine, presence, units: new Set(unitNames) }));
    const rows: Row[] = [];
    for (const round of ['the first round', 'a later round']) {
      const before = process.cpuUsage();
      const began = performance.now();
      const { missing } = await collectUsage(
        chosen,
        { peers, clock, self },
        new AbortController().signal,
      );
      const failed = missing.find(({ code }) => code === 'failed');
      if (failed !== undefined) throw new Error(`a simulated machine ${failed.why}`);
      const seconds = (performance.now() - began) / 1000;
      const { user, system } = process.cpuUsage(before);
      const what = `${round} of top over ${count} machines`;
      rows.push(rowOf(what, seconds, (user + system) / 1e6, missing.length));
    }
    return rows;
  } finally {
    child.kill();
    await registry.close();
  }
}

function rowOf(round: string, seconds: number, cpuSeconds: number, late: number): Row {
  return {
    what: `${round} with ${unitNames.length} units each, with TLS`,
    measured: `${seconds.toFixed(1)} s (CPU of the server: ${cpuSeconds.toFixed(1)} s; ${late} answers missed)`,
    floor: null,
    ratio: null,
  };
}

/** Answers for all simulated machines, in a process of its own. */
export function serveCounters(): void {
  const figures = { cpuSeconds: 1234.567891, memoryBytes: 2e8, memoryMaxBytes: 5e8, tasks: 11 };
  const units = unitNames.map((unit) => ({
    unit,
    ...figures,
    readBytes: 1e9,
    writtenBytes: 1e9,
    oomKills: 0,
  }));
  process.once('disconnect', () => process.exit());
  process.once('message', (certificates: [string, TlsMaterial][]) => {
    const contexts = new Map(
      certificates.map(([id, tls]) => [machineDnsName(id), createSecureContext(tls)]),
    );
    const server = createServer(
      {
        ...certificates[0]?.[1],
        requestCert: true,
        keepAliveTimeout: peerKeepAliveMs,
        SNICallback: (name, done) => done(null, contexts.get(name)),
      },
      (_, res) => res.end(JSON.stringify({ at: performance.now(), units })),
    );
    server.listen(0, '127.0.0.1', () => {
      const address = server.address();
      process.send?.(typeof address === 'object' && address?.port);
    });
  });
}
