import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { Machine } from '@muster/core/model/machine';
import type { Clock } from '@muster/core/runtime/clock';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import type { ApiServerOptions } from '../server.ts';
import { ApiFixture, here } from './fixture.ts';

export const [first, second, third] = [here, 'b'.repeat(32), 'c'.repeat(32)];

/** Three machines with their API servers on TCP. Their clock can be moved on, and their sleeps are short. */
export class KeepingCluster {
  readonly api: ApiFixture;
  readonly audit: object[] = [];
  readonly urls = new Map<string, string>();
  aheadMs = 0;
  readonly clock: Clock = {
    now: () => Date.now(),
    monotonic: () => performance.now() + this.aheadMs,
    sleep: (ms, signal) => realClock().sleep(Math.min(ms, 20), signal),
  };

  private constructor(api: ApiFixture) {
    this.api = api;
  }

  static async open(): Promise<KeepingCluster> {
    const cluster = new KeepingCluster(await ApiFixture.open());
    for (const id of [first, second, third]) await cluster.serve(id);
    return cluster;
  }

  async serve(machineId: string, options: Partial<ApiServerOptions> = {}): Promise<void> {
    const self = { machineId, hostname: `host-${machineId.slice(0, 2)}`, version: '1' };
    const audit = (fields: object): void => void this.audit.push(fields);
    const url = await this.api.serveTcp({ self, clock: this.clock, audit, ...options });
    this.urls.set(machineId, url);
    await this.publish(machineId);
  }

  /** Writes the presence of a machine. */
  async publish(id: string, facts: Partial<Machine> = {}): Promise<void> {
    this.api.cluster.addMachine(id, '127.0.0.1', { apiUrl: this.urls.get(id) ?? null, ...facts });
    await this.api.bundleReplicas.seen();
  }

  at(id: string, options: { isPeer?: boolean; timeoutMs?: number } = {}): ApiClient {
    return createApiClient({ endpoint: this.urls.get(id) ?? '', ...options });
  }

  /** Lets time pass quickly until the call has ended. */
  async hurry<T>(call: Promise<T>): Promise<T> {
    const timer = setInterval(() => (this.aheadMs += 3000), 20);
    return call.finally(() => clearInterval(timer));
  }
}

export function useKeepingCluster(): () => KeepingCluster {
  let cluster: KeepingCluster;
  beforeEach(async () => {
    cluster = await KeepingCluster.open();
  });
  afterEach(() => cluster.api.close());
  return () => cluster;
}
