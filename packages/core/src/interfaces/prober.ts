import type { CheckFault } from '../model/check-state.ts';
import type { Probe } from '../model/probe.ts';
import type { Route } from '../model/route.ts';

/** One question to the copy of a unit on this machine. */
export interface ProbeRequest {
  readonly unit: string;
  /** The stored text of the unit's file. A command gets its user and its sandbox from there. */
  readonly text: string;
  readonly probe: Probe;
  readonly timeoutMs: number;
  /** The unit's first route. An HTTP probe looks like a request that a proxy passes on for it. */
  readonly route?: Pick<Route, 'host' | 'isPlain'> | undefined;
}

/**
 * `void`: the probe says nothing about the unit, because this machine could not make it.
 * `excerpt` is the beginning of the answer. It is only for musterd's journal.
 */
export type ProbeResult =
  | { readonly type: 'passed' }
  | { readonly type: 'failed'; readonly fault: CheckFault; readonly excerpt?: string }
  | { readonly type: 'void'; readonly reason: string };

/** Makes the probes of checks. The agent decides when, and counts the results. */
export interface Prober {
  /**
   * Never rejects. A unit has one probe at a time, unless the earlier one was aborted.
   * @param signal - is the same for all probes of a run, and aborts when there will be no more.
   *   The result of an open probe is then ignored.
   */
  probe(request: ProbeRequest, signal: AbortSignal): Promise<ProbeResult>;
}
