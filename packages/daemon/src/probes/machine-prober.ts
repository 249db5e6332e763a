import { BlockList, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { messageOf } from '@muster/core';
import type { Clock, ProbeRequest, ProbeResult, Prober } from '@muster/core';
import { probeNetwork, questionOf } from './network-probe.ts';
import type { NetworkProbe } from './network-probe.ts';

export interface MachineProberOptions {
  /** Returns the address on which clients reach this machine. null: it has none. */
  readonly address: () => string | null;
  readonly clock: Pick<Clock, 'monotonic'>;
}

const addressesEveryMs = 5_000;

/** Probes the units of this machine. */
export class MachineProber implements Prober {
  readonly #options: MachineProberOptions;
  #own = new BlockList();
  #ownReadAt = -Infinity;

  constructor(options: MachineProberOptions) {
    this.#options = options;
  }

  async probe(request: ProbeRequest, signal: AbortSignal): Promise<ProbeResult> {
    const { probe, timeoutMs } = request;
    try {
      if (probe.type === 'exec' || probe.type === 'container')
        return { type: 'void', reason: `this musterd cannot make a probe of type ${probe.type}` };
      return await this.#connect(probe, timeoutMs, signal);
    } catch (error) {
      return { type: 'void', reason: messageOf(error) };
    }
  }

  async #connect(
    probe: NetworkProbe,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<ProbeResult> {
    const published = this.#options.address();
    // Behind NAT, the published address is that of a router.
    const usual = published !== null && this.#isOwn(published) ? published : '127.0.0.1';
    const named = probe.address?.replace(/^\[|\]$/g, '');
    const address = named === '::' ? '::1' : (named ?? usual);
    if (this.#isOwn(address)) return probeNetwork(probe, { address, timeoutMs }, signal);
    const answer = 'that is no address of this machine';
    return {
      type: 'failed',
      fault: { code: 'connection', question: questionOf(probe, address), answer },
    };
  }

  #isOwn(address: string): boolean {
    const now = this.#options.clock.monotonic();
    if (now - this.#ownReadAt >= addressesEveryMs) {
      const own = new BlockList();
      own.addSubnet('127.0.0.0', 8);
      for (const each of Object.values(networkInterfaces()).flatMap((all) => all ?? []))
        own.addAddress(each.address, familyOf(each.address));
      this.#own = own;
      this.#ownReadAt = now;
    }
    return this.#own.check(address, familyOf(address));
  }
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4';
}
