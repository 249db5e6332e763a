import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import type { Machine } from '@muster/core/model/machine';
import type { AcmeOrderRetryState, RouteCertificate } from '@muster/core/model/route';
import { linkSignals } from '@muster/core/runtime/signals';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { openRegistryOn } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import type { Store } from '@muster/registry/store/store';
import { sha256 } from '@muster/trust/keys';
import { CertificateController } from '../certificates/certificate-controller.ts';
import type { IssuedCertificate, CertificateIssuers } from '../certificates/issuers.ts';

export const dayMs = 24 * 3600_000;
export const directory = 'https://ca.test/directory';
const thumbprint = 't'.repeat(43);

/**
 * Runs keepers of certificates on a store in memory, with one ingress machine and a CA that counts.
 */
export class CertificateCluster {
  readonly clock = new VirtualClock({ turns: 1 });
  readonly store = new MemoryStore();
  readonly logged: unknown[] = [];
  /** Each request to the CA, with the order that was stored then. */
  readonly asked: { host: string; at: number; stored: AcmeOrderRetryState | undefined }[] = [];
  answerMs = (_host: string): number => 2000;
  answer = (host: string): IssuedCertificate => this.certificate(host);
  pathWorks = (): boolean => true;
  /** Called before and after each transaction of a leader. */
  onStep = (_machine: string): void => undefined;
  readonly #stop = new AbortController();
  readonly #kills = new Map<string, AbortController>();
  readonly #registries: Registry[] = [];
  #keys = 0;
  readonly api = this.#open('api', this.store.connect('api'));

  certificate(host: string, now = this.clock.now()): IssuedCertificate {
    return { pem: `SECRET of ${host}`, hosts: [host], notBefore: now, notAfter: now + 90 * dayMs };
  }

  async setProxy(certificates: string): Promise<void> {
    const name = 'proxy.service';
    const file = `[Service]\nExecStart=/bin/true\n\n[X-Fleet]\nGlobal=true\nPorts=80 443\nProxy=haproxy\nCertificates=${certificates}\n`;
    const expect = (await this.api.units.units([name])).get(name)?.unit.modRevision ?? 0;
    const set = { file, hash: sha256(file).slice(0, 40), restarts: 0, origin: { by: 'test' } };
    await this.api.units.write([{ name, expect, set: { ...set, desiredState: 'launched' } }]);
    this.store.put(
      '/muster/proxy/entry',
      JSON.stringify({ hash: 'h', revision: 1, refused: [], thumbprint }),
    );
  }

  setRoute(host: string, path = '/'): void {
    const record = { project: null, paths: [{ path, isPlain: false }], order: this.order(host) };
    this.store.put(`/muster/route/${host}`, JSON.stringify(record));
  }

  order(host: string): AcmeOrderRetryState | undefined {
    return JSON.parse(this.store.value(`/muster/route/${host}`) ?? '{}').order;
  }

  stored(host: string): RouteCertificate | undefined {
    return JSON.parse(this.store.value(`/muster/credential/route-acme.${host}`) ?? '{}')
      .certificate;
  }

  /** Moves the wall clock by `ms`, and then lets a quarter of a minute pass. */
  async later(ms = 0): Promise<void> {
    this.clock.setWallClock(ms);
    await this.clock.advance(15_000);
  }

  /** Starts a musterd that leads whenever it can. */
  start(machine: string): void {
    const kill = new AbortController();
    this.#kills.set(machine, kill);
    const { signal } = linkSignals([kill.signal, this.#stop.signal]);
    this.#run(machine, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }

  kill(machine: string): void {
    this.store.outage(true, machine);
    this.#kills.get(machine)?.abort();
    this.store.expireLease(machine);
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#registries.map((registry) => registry.close()));
  }

  async #run(machine: string, stopSignal: AbortSignal): Promise<void> {
    const store = this.store.connect(machine);
    let step = (): void => undefined;
    const txn: Store['txn'] = (request) => {
      step();
      return store.txn(request).finally(step);
    };
    const registry = this.#open(machine, { ...store, txn });
    const keeper = new CertificateController({
      ...this.#parts(),
      issuers: this.#issuers(),
      stopSignal,
    });
    const real = await registry.units.cluster();
    const view = { ...real, snapshot: () => withIngressMachine(real.snapshot()) };
    const campaign = registry.campaign({ machine, apiUrl: null });
    for (;;) {
      const leadership = await campaign.lead(stopSignal);
      if (leadership === null) return;
      await view.atLeast(leadership.fence, 60_000);
      step = () => this.onStep(machine);
      await keeper.run({ view, leadership }, linkSignals([stopSignal, leadership.signal]).signal);
    }
  }

  #issuers(): CertificateIssuers {
    return {
      createAuthority: async () => ({ cert: `CA ${++this.#keys}`, key: 'SECRET of the CA' }),
      issueInternal: async (_, host) => this.certificate(host),
      createAccountKey: () => `SECRET of account ${++this.#keys}`,
      accountThumbprint: () => thumbprint,
      answersChallenge: async () => this.pathWorks(),
      order: async ({ host }, signal) => {
        this.asked.push({ host, at: this.clock.now(), stored: this.order(host) });
        await this.clock.sleep(this.answerMs(host), signal);
        return this.answer(host);
      },
    };
  }

  #parts(): Pick<Parameters<typeof openRegistryOn>[1], 'clock' | 'log'> {
    const say = (...line: unknown[]): void => void this.logged.push(line);
    return { clock: this.clock, log: { debug: say, info: say, warn: say, error: say } };
  }

  #open(machineId: string, store: Store): Registry {
    const knownStore = new MemoryIdentityStore();
    const registry = openRegistryOn(store, {
      ...this.#parts(),
      prefix: '/muster',
      machineId,
      knownStore,
    });
    this.#registries.push(registry);
    return registry;
  }
}

function withIngressMachine(snapshot: ClusterSnapshot): ClusterSnapshot {
  const copy = { machine: 'entry', role: 'holder', desiredState: 'launched' } as Assignment;
  return {
    ...snapshot,
    machines: new Map([['entry', { id: 'entry' } as Machine]]),
    assignments: new Map([['proxy.service', new Map([['entry', copy]])]]),
  };
}
