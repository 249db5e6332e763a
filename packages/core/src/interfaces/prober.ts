import type { ProbeFailure, Probe } from '../model/check-state.ts';
import type { Route } from '../model/route.ts';

/** A request to probe the health of a unit's copy on this machine once. */
export interface ProbeRequest {
  readonly unit: string;
  /** The stored text of the unit's file. A command gets its user and its sandbox from there. */
  readonly text: string;
  readonly probe: Probe;
  readonly timeoutMs: number;
  /** The unit's first route. An HTTP probe imitates a request that the proxy forwards for it. */
  readonly route?: Pick<Route, 'host' | 'isPlain'> | undefined;
}

/**
 * `void` means that this machine could not make the probe, which says nothing about the unit.
 * `excerpt` is the beginning of the response, and is meant only for musterd's log.
 */
export type ProbeResult =
  | { readonly type: 'passed' }
  | { readonly type: 'failed'; readonly fault: ProbeFailure; readonly excerpt?: string }
  | { readonly type: 'void'; readonly reason: string };

/** Executes health probes. The agent schedules them, and evaluates the results. */
export interface Prober {
  /**
   * Never rejects. A unit has one probe at a time, unless the earlier one was aborted.
   * @param signal - is shared by all probes of a run, and aborts when probing ends. The result of a
   *   pending probe is then ignored.
   */
  probe(request: ProbeRequest, signal: AbortSignal): Promise<ProbeResult>;
}
