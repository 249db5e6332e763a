import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:https';
import type { RequestOptions } from 'node:https';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { EtcdAccessHooks } from '@muster/control/common/cluster-access';
import type { ControlContext, ServerHealthSource } from '@muster/control/common/context';
import { createPeers } from '@muster/control/common/peers';
import type { TlsMaterial } from '@muster/control/common/peers';
import { isMachineRole } from '@muster/core/model/access';
import type { AccessRole, MachineRole } from '@muster/core/model/access';
import { recordVersion } from '@muster/core/model/releases';
import { createKey } from '@muster/trust/keys';
import type { ClientTls } from '../../../client/src/endpoint.ts';
import { joinCluster } from '../../../client/src/join-cluster.ts';
import { openFakeRegistry, silentLog } from '../../../registry/src/fake-registry.ts';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { PlacedCluster } from '../../../registry/src/testing/placed-cluster.ts';
import { createExplainer } from '../../../scheduler/src/explain/explainer.ts';
import {
  createAuthorities,
  storeClusterAuthorities,
  issueFirstServerCerts,
} from '../../../trust/src/certificates.ts';
import { sharedMachineTlsName } from '../../../trust/src/names.ts';
import { createApiServer } from '../server.ts';
import type { ApiServer } from '../server.ts';
import { TestBundleReplicas } from './bundle-replicas.ts';
import { ProcessRunner } from './process-runner.ts';

export const firstId = 'a'.repeat(32);

export interface Served {
  readonly url: string;
  readonly socket: string;
  readonly readSocket: string;
  readonly tls: TlsMaterial;
}

/** API servers with real certificates, as after `musterctl init`, on a store in memory. */
export class TrustedCluster {
  readonly placed = new PlacedCluster();
  readonly registry = openFakeRegistry(this.placed.store, { machineId: firstId });
  readonly bundleReplicas = new TestBundleReplicas(this.placed);
  readonly runner = new ProcessRunner();
  readonly audit: object[] = [];
  /** The project for which each journal was read. */
  readonly journalProjects: (string | undefined)[] = [];
  /** The calls of the hooks that concern users of etcd. */
  readonly etcdCalls: string[] = [];
  readonly hooks: EtcdAccessHooks = {
    admit: async ({ etcdUser, details }) => {
      this.etcdCalls.push(`admit ${etcdUser}`);
      return details;
    },
    revoke: async ({ etcdUser }, why) => void this.etcdCalls.push(`${why} ${etcdUser}`),
  };
  /** Added to the clocks of the servers. */
  aheadMs = 0;
  isClockTrusted = true;
  listedServers: readonly string[] | null = null;
  first!: Served;
  readonly #dir = mkdtempSync(path.join(tmpdir(), 'muster-trust-'));
  readonly #servers: ApiServer[] = [];

  /** @param now - when the cluster was made */
  static async open(now = Date.now()): Promise<TrustedCluster> {
    const cluster = new TrustedCluster();
    const key = createKey();
    const server = { key, machine: { id: firstId, hostname: 'm1', address: '127.0.0.1' } };
    const authorities = await createAuthorities('m1', now);
    const origin = { by: 'root@m1', at: now };
    await storeClusterAuthorities(cluster.registry.access, authorities, { ...server, origin });
    const { ca, cert } = await issueFirstServerCerts(authorities, { ...server, now });
    cluster.first = await cluster.serve(firstId, 'server', { ca, cert, key });
    return cluster;
  }

  /** A client on the socket of the first server. */
  get root(): ApiClient {
    return createApiClient({ endpoint: `unix:${this.first.socket}`, user: 'root' });
  }

  client(tls: ClientTls, { url } = this.first): ApiClient {
    return createApiClient({ endpoint: url, tls: { ...tls, servername: sharedMachineTlsName } });
  }

  async confine(project: string): Promise<void> {
    await this.root.setLimits(project, { memoryBytes: 1024 ** 3, milliCpus: 1000, units: 10 });
  }

  /** Creates a token and uses it. A deployer is one of `shop`. @param name - for machines, the id */
  async enrol(role: AccessRole, name: string, key = createKey()): Promise<TlsMaterial> {
    const isMachine = isMachineRole(role);
    const project = role === 'deployer' ? { project: 'shop' } : {};
    const { token } = await this.root.createToken(
      isMachine ? { role } : { role, name, ...project },
    );
    const machine = { id: name, hostname: `host-${name.slice(0, 2)}`, address: '127.0.0.1' };
    const options = { addresses: [this.first.url], token, key };
    const own = isMachine ? { machine, details: { recordVersion } } : {};
    const { ca, cert } = await joinCluster({ ...options, ...own });
    return { ca, cert, key };
  }

  /** Starts the API of a machine, and makes it present. @param role - null: set up by hand */
  async serve(
    machineId: string,
    role: MachineRole | null,
    tls: TlsMaterial,
    more: { readonly servers?: ServerHealthSource } & Pick<
      ControlContext,
      'readDetails' | 'removeProjectData'
    > = {},
  ): Promise<Served> {
    const { hooks, registry, journalProjects } = this;
    const access = {
      role: role ?? 'server',
      registry: registry.access,
      hooks,
      port: 0,
      listedServers: () => this.listedServers,
    };
    const server = createApiServer({
      ...(role === null ? {} : { access }),
      units: this.placed.units,
      explainer: createExplainer(),
      inspector: {
        status: async () => `on ${machineId}`,
        use: async () => [],
        journal: async function* (unit, { forMerge }, _signal, project) {
          journalProjects.push(project);
          const MESSAGE = [unit, ...(forMerge?.moreUnits ?? [])].join(' ');
          yield Buffer.from(
            `${JSON.stringify({ MESSAGE, __REALTIME_TIMESTAMP: '1', __CURSOR: 'c' })}\n`,
          );
        },
      },
      self: { machineId, hostname: 'm1', version: '1' },
      clock: {
        ...realClock(),
        now: () => Date.now() + this.aheadMs,
        monotonic: () => performance.now() + this.aheadMs,
        isTrusted: () => this.isClockTrusted,
      },
      log: silentLog(),
      audit: (fields) => void this.audit.push(fields),
      ...(role === 'worker' ? { runner: this.runner } : {}),
      peers: createPeers(tls, access),
      bundles: this.bundleReplicas.storeOf(machineId),
      metrics: { contentType: 'text/plain', render: async () => '' },
      ...more,
    });
    const socket = path.join(this.#dir, `${this.#servers.push(server)}.sock`);
    const readSocket = `${socket}-read`;
    const [bound = ''] = await server.listen(['tcp:127.0.0.1:0', `unix:${socket}`], {
      tls,
      readSocket: { path: readSocket, group: 'root' },
    });
    const url = bound.replace('tcp:', 'https://');
    access.port = Number(new URL(url).port);
    this.placed.addMachine(machineId, '127.0.0.1', { apiUrl: url });
    return { url, socket, readSocket, tls };
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.close()));
    await this.bundleReplicas.close();
    await this.registry.close();
    await this.placed.close();
    rmSync(this.#dir, { recursive: true });
  }
}

/** Sends a request without a body over TLS, and returns the status of the response. */
export function statusAt(url: string, options: RequestOptions): Promise<number> {
  return new Promise((resolve, reject) => {
    request(url, { agent: false, servername: sharedMachineTlsName, ...options }, (res) => {
      resolve(res.statusCode ?? 0);
      // A stream has no end. After any other response, an agent can use the connection again.
      if (res.headers['content-length'] === undefined) res.destroy();
      else res.resume();
    })
      .on('error', reject)
      .end();
  });
}
