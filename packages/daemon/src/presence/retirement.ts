import type { AgentRegistry, AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { CheckpointStore } from '@muster/core/interfaces/local-state';
import type { Systemd } from '@muster/core/interfaces/systemd';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { untilAborted } from '@muster/core/runtime/signals';

interface RetirementOptions extends ClockAndLog {
  readonly registry: AgentRegistry;
  readonly systemd: Pick<Systemd, 'files'>;
  readonly checkpoints: Pick<CheckpointStore, 'load'>;
}

const checkEveryMs = 500;

/**
 * Removes all units from this machine, because `agent.enabled` was set to false. In Kubernetes this
 * is called draining a node.
 * The leader finds the field `isRetiring` in the machine's record, and moves the units to other
 * machines. The agent of this machine stops them as usual.
 * Nothing is stopped while etcd does not answer, no machine leads or scheduling is paused. After a
 * crash, the next musterd begins again.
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
   * Returns the registry for the agent. Once the leader has moved the units away, it shows no
   * assignments, so that the agent stops all units.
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
    do await clock.sleep(checkEveryMs, signal);
    while (!signal.aborted && !this.#hasNoAssignments());
    if (signal.aborted) return;
    // From now on the agent starts nothing, even if a leader assigns units.
    this.#isWithdrawn = true;
    while (!signal.aborted && !(await this.#isEmpty())) await clock.sleep(checkEveryMs, signal);
    if (signal.aborted) return;
    this.isOver = true;
    log.info({}, 'no unit is left on this machine; its agent ends');
  }

  /** Whether the leader has removed all assignments of this machine. */
  #hasNoAssignments(): boolean {
    const { registry, log } = this.#options;
    try {
      const { assignments, unreadable } = registry.snapshot();
      return registry.session() !== null && assignments.length + unreadable.length === 0;
    } catch (err) {
      log.debug({ err }, 'cannot determine which units still have to leave');
      return false;
    }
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
