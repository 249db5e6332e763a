/** The usual timeout of a gRPC call that is not a stream. */
const usualCallMs = 2000;
export const maxCallMs = 10_000;
const usualSilenceMs = 5000;
const maxSilenceMs = 40_000;

/**
 * Lengthens the timeouts for one member of etcd while it is slow. With fixed ones, an overloaded
 * member would spend all its time on the calls and TLS handshakes of clients that have given up.
 */
export class MemberTimeouts {
  /** The longest duration of a recent call. It shrinks with each response. */
  #slowestMs = 0;

  get callMs(): number {
    return clamp(4 * this.#slowestMs, usualCallMs, maxCallMs);
  }

  /**
   * Returns the timeout of a lease renewal. It grows later than that of a call, because after an
   * election the next renewal must not wait long for a member that is lost.
   * @param usualMs - at most a quarter of the lease's TTL
   */
  renewalMs(usualMs: number): number {
    return clamp(this.callMs - 2 * usualCallMs, Math.ceil(usualMs), Math.ceil(3 * usualMs));
  }

  /** A connection without any response for this long is replaced. */
  get silenceMs(): number {
    return clamp(10 * this.#slowestMs, usualSilenceMs, maxSilenceMs);
  }

  answered(tookMs: number): void {
    this.#slowestMs = Math.max(tookMs, 0.8 * this.#slowestMs);
  }

  /** @param isAccepted - false if the member or the network is down, and not merely slow */
  reconnected(isAccepted: boolean): void {
    this.#slowestMs = isAccepted ? this.silenceMs / 5 : 0;
  }
}

function clamp(ms: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, Math.ceil(ms)));
}
