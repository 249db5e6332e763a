import { isIPv6 } from 'node:net';
import type { NetworkInterfaceInfo } from 'node:os';
import type { PathMtu } from '@muster/client/path-mtu';
import type { Clock } from '@muster/core/runtime/clock';
import type { BackendServer } from '../haproxy/tables.ts';

type Host = Pick<BackendServer, 'machine' | 'ip'>;

interface Parts {
  readonly clock: Pick<Clock, 'monotonic'>;
  /** Returns null for a machine that is absent, or has no API on TCP. */
  readonly apiUrlOf: (machine: string) => Promise<string | null>;
  readonly measure: (ip: string, port: number) => Promise<PathMtu>;
  readonly interfaces: () => NodeJS.Dict<readonly Pick<NetworkInterfaceInfo, 'address'>[]>;
}

interface Path {
  /** It is kept while the machine answers there, so that a probe at rest reads nothing from etcd. */
  apiUrl: string | null;
  /** The MTU that works, if the proxy's packets are larger. */
  mtu: number | undefined;
  /** In boot-clock ms. Infinity during a measurement. */
  expiresAt: number;
  measured?: Promise<void>;
}

/** This is just below the interval at which a healthy server is probed. */
const healthyMs = 55_000;
const failingMs = 10_000;

/** Tests whether the proxy's largest packets pass to a machine and back, once for all its servers. */
export class PacketSizeProber {
  readonly #parts: Parts;
  readonly #paths = new Map<string, Path>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Returns false only if the packets are proven to be too large. It never rejects. */
  async passes(host: Host): Promise<boolean> {
    const fresh = { apiUrl: null, mtu: undefined, expiresAt: -Infinity };
    const path = this.#paths.getOrInsert(host.machine, fresh);
    if (path.expiresAt <= this.#parts.clock.monotonic()) path.measured = this.#update(host, path);
    await path.measured;
    return path.mtu === undefined;
  }

  /** Returns the MTU that works, if a recent probe has found the proxy's packets too large. */
  mtuOf(machine: string): number | undefined {
    const { mtu, expiresAt = 0 } = this.#paths.get(machine) ?? {};
    return this.#parts.clock.monotonic() < expiresAt + healthyMs ? mtu : undefined;
  }

  async #update(host: Host, path: Path): Promise<void> {
    path.expiresAt = Infinity;
    const found = await this.#measure(host, path).catch(() => 'unknown' as const);
    if (found === 'unknown') path.apiUrl = null;
    path.mtu = typeof found === 'number' ? found : undefined;
    path.expiresAt = this.#parts.clock.monotonic() + (path.mtu ? failingMs : healthyMs);
  }

  async #measure({ machine, ip }: Host, path: Path): Promise<PathMtu> {
    const { apiUrlOf, measure, interfaces } = this.#parts;
    const own = interfaces();
    if (Object.values(own).some((all) => all?.some(({ address }) => address === ip)))
      return 'full-size';
    path.apiUrl ??= await apiUrlOf(machine);
    if (path.apiUrl === null) return 'unknown';
    const found = await measure(ip, Number(new URL(path.apiUrl).port));
    // The probe passes outside the tunnel. The proxy's requests pass inside, in packets of this size.
    const tunnelBytes = isIPv6(ip) ? 1360 : 1340;
    const fitsTunnel = 'muster0' in own && typeof found === 'number' && found >= tunnelBytes;
    return fitsTunnel ? 'full-size' : found;
  }
}
