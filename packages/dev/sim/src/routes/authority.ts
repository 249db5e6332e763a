import type { CertificateIssuers } from '@muster/ingress/certificates/issuers';
import type { Random } from '../random.ts';
import type { RoutesScene } from './scene.ts';

const lifetimeMs = 3600_000;

/** A CA that often refuses, and that checks X4 for each order. Times are in ms since the epoch. */
export class CountingAuthority {
  readonly #scene: RoutesScene;
  readonly #random: Random;
  /** host → the stored time. Only a certificate or a mended challenge path brings it forward. */
  readonly #nextAt = new Map<string, number>();
  /** `PROCESS HOST` → the time that was stored before that process stored a later one */
  readonly #permits = new Map<string, number>();

  constructor(scene: RoutesScene, random: Random) {
    this.#scene = scene;
    this.#random = random;
  }

  committed(key: string, process: string | null): void {
    const [kind, name = ''] = key.split('/');
    if (kind === 'credential') this.#nextAt.delete(name.replace('route-acme.', ''));
    const { order } = kind === 'route' ? this.#scene.records.fields(key) : {};
    if (order === undefined) return;
    const before = this.#nextAt.get(name) ?? 0;
    if (order.nextAt > before) this.#permits.set(`${process} ${name}`, before);
    if (order.nextAt > before || order.challengePath === 'mended')
      this.#nextAt.set(name, order.nextAt);
  }

  issuersOf(process: string): CertificateIssuers {
    const { clock, count } = this.#scene;
    const random = this.#random;
    const issue = (host: string) => {
      const notBefore = clock.now();
      return {
        pem: `${host} ${notBefore}`,
        hosts: [host],
        notBefore,
        notAfter: notBefore + lifetimeMs,
      };
    };
    return {
      createAuthority: async () => ({ cert: process, key: process }),
      issueInternal: async (_, host) => issue(host),
      createAccountKey: () => process.replace('.', '-'),
      accountThumbprint: (key) => key.padEnd(43, 'x'),
      answersChallenge: async () => random.chance(0.5),
      order: async ({ host }, signal) => {
        this.#asked(process, host);
        await clock.sleep(random.spread(100, 4_000), signal);
        if (random.chance(0.5)) throw new Error('the CA refuses');
        count('certificates from the CA');
        return issue(host);
      },
    };
  }

  #asked(process: string, host: string): void {
    const { clock, count, report } = this.#scene;
    const from = this.#permits.get(`${process} ${host}`);
    this.#permits.delete(`${process} ${host}`);
    count('orders at the CA');
    if (from === undefined) report('X4', [host], `${process} has stored no next time for ${host}`);
    else if (clock.now() < from)
      report('X4', [host], `${process} orders ${host} ${Math.round(from - clock.now())} ms early`);
  }
}
