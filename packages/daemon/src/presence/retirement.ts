import type {
  AgentRegistry,
  AgentSnapshot,
  CheckpointStore,
  ClockAndLog,
  Leader,
  Systemd,
} from '@muster/core';
import { untilAborted } from '@muster/core';

/** The part of the cluster view that tells which machine leads. */
interface LeaderView {
  snapshot(): { readonly leader: Leader | null };
  close(): Promise<void>;
}

interface RetirementOptions extends ClockAndLog {
  readonly registry: AgentRegistry;
  readonly systemd: Pick<Systemd, 'files'>;
  readonly checkpoints: Pick<CheckpointStore, 'load'>;
  readonly openView: () => Promise<LeaderView>;
}

const checkEveryMs = 500;
/** A leader that moves no unit for this long is assumed to be too old to support retirement. */
const leaderTimeoutMs = 30_000;

/**
 * Removes all units from this machine, because `agent.enabled` was set to false. In Kubernetes this
 * is called draining a node.
 * The leader finds the field `isRetiring` in the machine's record, and moves the units to other
 * machines. The agent of this machine stops them as usual. An older leader ignores the field. In
 * this case the units are stopped here first, and the leader places them elsewhere when this
 * machine has left the cluster.
 * Nothing is stopped while etcd does not answer or no machine leads. After a crash, the next
 * musterd begins again.
 */
export class DisabledAgentEvictor {
  readonly #options: RetirementOptions;
  readonly #requested = new AbortController();
  #isWithdrawn = false;
  /** Caches the snapshot without assignments, because the agent compares snapshots by identity. */
  #last: { readonly source: AgentSnapshot; readonly derived: AgentSnapshot } | null = null;

  constructor(options: RetirementOptions) {
    this.#options = options;
  }

  /** True once the retirement is complete, so that no unit of muster is left on this machine. */
  isOver = false;

  begin(): void {
    this.#requested.abort();
  }

  /**
   * Returns the registry for the agent. Once the leader has moved the units away or has timed out,
   * it shows no assignments, so that the agent stops all units.
   */
  agentRegistry(): AgentRegistry {
    const { registry } = this.#options;
    return {
      snapshot: () => this.#snapshot(),
      onChange: (listener) => registry.onChange(listener),
      unitFiles: (hashes) => registry.unitFiles(hashes),
      session: () => registry.session(),
      lease: () => registry.lease(),
      onLease: (listener) => registry.onLease(listener),
      beforeLease: (listener) => registry.beforeLease(listener),
      publishedUnits: () => registry.publishedUnits(),
      publishStates: (reports) => registry.publishStates(reports),
    };
  }

  /** Waits for `begin`. Resolves when all units have left or the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    await Promise.race([untilAborted(this.#requested.signal), untilAborted(signal)]);
    if (signal.aborted) return;
    log.info({}, 'agent.enabled is false: all units leave this machine first');
    await this.#untilWithdrawn(signal);
    if (signal.aborted) return;
    // From now on the agent starts nothing, even if a leader assigns units.
    this.#isWithdrawn = true;
    while (!signal.aborted && !(await this.#isEmpty())) await clock.sleep(checkEveryMs, signal);
    if (signal.aborted) return;
    this.isOver = true;
    log.info({}, 'no unit is left on this machine; its agent ends');
  }

  /** Waits until the leader has removed all assignments, or is found to ignore the retirement. */
  async #untilWithdrawn(signal: AbortSignal): Promise<void> {
    const { registry, clock, log } = this.#options;
    let view: LeaderView | null = null;
    let before = '';
    let since = clock.monotonic();
    while (!signal.aborted) {
      await clock.sleep(checkEveryMs, signal);
      try {
        view ??= await this.#options.openView();
        const { assignments, unreadable } = registry.snapshot();
        if (registry.session() === null) throw new Error('this machine is not registered now');
        if (assignments.length + unreadable.length === 0) break;
        const now = progressOf(view.snapshot().leader, assignments);
        if (now !== before) since = clock.monotonic();
        before = now ?? '';
        if (now === null || clock.monotonic() - since < leaderTimeoutMs) continue;
        const units = assignments.map(({ unit }) => unit);
        log.warn({ units }, 'the leader does not move these units away: they are stopped here');
        break;
      } catch (err) {
        log.debug({ err }, 'cannot determine which units still have to leave');
        since = clock.monotonic();
      }
    }
    await view?.close();
  }

  /** Whether all units are gone. The agent removes a unit's file and checkpoint once it stops. */
  async #isEmpty(): Promise<boolean> {
    const { systemd, checkpoints, log } = this.#options;
    try {
      return (await systemd.files()).size === 0 && (await checkpoints.load()).size === 0;
    } catch (err) {
      log.debug({ err }, 'cannot determine which units are still on this machine');
      return false;
    }
  }

  #snapshot(): AgentSnapshot {
    const source = this.#options.registry.snapshot();
    if (!this.#isWithdrawn) return source;
    if (this.#last?.source !== source) {
      // Units that were kept after a restore have to stop as well.
      const { keepsUnits: _, ...rest } = source;
      this.#last = { source, derived: { ...rest, assignments: [] } };
    }
    return this.#last.derived;
  }
}

/**
 * Returns a fingerprint that changes when the leader changes or moves a unit. Null if the timeout
 * should not run, because no machine leads or all units are already leaving.
 */
function progressOf(
  leader: Leader | null,
  assignments: AgentSnapshot['assignments'],
): string | null {
  const hasRemaining = assignments.some(({ isLeaving }) => isLeaving !== true);
  if (leader === null || !hasRemaining) return null;
  return JSON.stringify([leader, assignments.map(({ unit, modRevision }) => [unit, modRevision])]);
}
