import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Address } from '@muster/core/model/address';
import type { ProxyReport, RouteCertificate, RouteHost } from '@muster/core/model/route';
import { encodeAddress, encodeCredential } from '../../../registry/src/records/discovery-codec.ts';
import { createKeyBuilder } from '../../../registry/src/records/keys.ts';
import { encodeRouteHost } from '../../../registry/src/records/route-codec.ts';
import { idOf } from './made-up-cluster.ts';
import type { MadeUpCluster } from './made-up-cluster.ts';

const keys = createKeyBuilder('/muster');
const dayMs = 86_400_000;

export const shop = 'shop.example.com';

/**
 * Writes the records of routes as the leader and the ingress machines do. It needs three machines.
 */
export class RoutedCluster {
  readonly #made: MadeUpCluster;
  readonly #at: number;

  /** @param at - when the units were started, in ms since the epoch */
  constructor(made: MadeUpCluster, at = Date.now() - 3_600_000) {
    this.#made = made;
    this.#at = at;
  }

  /** Gives the shop three copies, a certificate and two proxies. */
  serveShop(): void {
    this.startShop();
    this.certify(89);
    this.startProxies();
  }

  startShop(): void {
    for (const on of [0, 1, 2]) {
      const fleet = `Ports=auto\nRoute=${shop}`;
      this.#made.addUnit(`shop@${on}.service`, on, { fleet, at: this.#at });
      this.setCopy(on);
    }
    this.setHost();
  }

  startProxies(): void {
    for (const on of [0, 1]) {
      const fleet =
        'Global=true\nMachineMetadata=region=ams region=dub\nPorts=80 443\nProxy=haproxy';
      this.#made.addUnit('proxy.service', on, { fleet, at: this.#at });
      this.load(on);
    }
  }

  setCopy(on: number, more: Partial<Address> = {}): void {
    const [unit, machine, port] = [`shop@${on}.service`, idOf(on), 20_417 + on];
    const routes = [{ host: shop, path: '/', isPlain: false, port }];
    const place = { ip: `192.0.2.${on + 1}`, hostname: 'box', ports: [{ port, protocol: 'tcp' }] };
    const address = { unit, machine, ...place, isUp: true, routes, ...more };
    this.#store.put(keys.address(unit, machine), encodeAddress(address));
  }

  setHost(more: Partial<RouteHost> = {}): void {
    const record = { host: shop, project: null, paths: [{ path: '/', isPlain: false }], ...more };
    this.#store.put(keys.route(record.host), encodeRouteHost(record, 'nonce'));
  }

  /** Stores a certificate for 90 days, of which these and a half are left. */
  certify(days: number, source = 'https://ca.test/directory', isTemporary?: true): void {
    const notAfter = Date.now() + (days + 0.5) * dayMs;
    const notBefore = notAfter - 90 * dayMs;
    const certificate: RouteCertificate = {
      hosts: [shop],
      notBefore,
      notAfter,
      source,
      isTemporary,
    };
    const name = source === 'own' ? 'route-tls.shop' : `route-acme.${shop}`;
    const content = { name, value: Buffer.from('pem'), origin: { by: 'muster', at: this.#at } };
    const write = { ...content, certificate, restartsUnits: false, previous: null };
    this.#store.put(keys.credential(name), encodeCredential(write, 'nonce'));
  }

  /** Reports that a proxy has loaded all that is stored. */
  load(on: number, more: Partial<ProxyReport> = {}): void {
    const report = { hash: 'a1', revision: this.#store.revision, refused: [], ...more };
    this.#store.put(keys.proxy(idOf(on)), JSON.stringify(report));
  }

  async snapshot(): Promise<ClusterSnapshot> {
    return (await this.#made.api.cluster.units.cluster()).atLeast(this.#store.revision, 30_000);
  }

  get #store() {
    return this.#made.api.cluster.store;
  }
}
