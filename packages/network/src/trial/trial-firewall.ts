import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { WatchedRecords } from '@muster/core/interfaces/discovery';
import type { Machine } from '@muster/core/model/machine';
import { openTrialRefusal } from '@muster/core/recovery/restore';
import type { Clock } from '@muster/core/runtime/clock';
import { Mutex } from '@muster/core/runtime/concurrency';
import { InvalidInputError } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';
import type { TrialPolicy } from './rules.ts';
import type { TrialHost } from './trial-host.ts';

interface TrialFirewallOptions {
  readonly agent: {
    snapshot(): Pick<AgentSnapshot, 'restore'>;
    onChange(listener: () => void): unknown;
  };
  readonly machines: WatchedRecords<Pick<Machine, 'address'>>;
  readonly host: TrialHost;
  readonly stateDirectory: string;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Refuses this machine's outgoing connections while its cluster is a test restore. The rules stay
 * when musterd stops, and `trial.json` has them for a boot without etcd.
 */
export class TrialFirewall {
  readonly #options: TrialFirewallOptions;
  readonly #file: StateFile<TrialPolicy>;
  readonly #loop: ReconcileLoop;
  readonly #passes = new Mutex();
  #loaded: TrialPolicy | null = null;
  #wasWanted: boolean | undefined;
  #watchesMachines = false;

  constructor(options: TrialFirewallOptions) {
    this.#options = options;
    this.#file = recordFile(join(options.stateDirectory, 'trial.json'), (f) => ({
      allow: f.listOfTexts('allow'),
      members: f.listOfTexts('members'),
    }));
    this.#loop = new ReconcileLoop({
      clock: options.clock,
      pass: () => this.enforce(),
      resyncMs: 60_000,
      onFailure: (err) => options.log.warn({ err }, 'cannot update the rules of the test restore'),
    });
    options.agent.onChange(() => {
      if (!this.isReady()) this.#loop.kick();
    });
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#loop.run(signal);
  }

  /** Whether units may start, because the rules are loaded or the cluster needs none. */
  isReady(): boolean {
    return this.#loaded !== null || !this.#isWanted();
  }

  /** Brings the rules up to date. @throws if they are needed and may not be in force */
  enforce(): Promise<void> {
    return this.#passes.run(async () => {
      if (this.#isWanted()) return this.#load();
      this.#loaded = null;
      await this.#options.host.remove();
      await rm(this.#file.path, { force: true });
    });
  }

  #isWanted(): boolean {
    const restore = snapshotOrNull(this.#options.agent)?.restore;
    // A record of a restore is never deleted, so a missing one is unread or damaged.
    if (restore !== undefined) this.#wasWanted = restore.allowOutgoing !== undefined;
    return (this.#wasWanted ??= existsSync(this.#file.path));
  }

  async #load(): Promise<void> {
    const { agent, machines, host } = this.#options;
    if (!this.#watchesMachines) machines.onChange(() => this.#loop.kick());
    this.#watchesMachines = true;
    const saved = await this.#file.loadOr(() => null);
    const present = [...(snapshotOrNull(machines)?.records.values() ?? [])];
    // A machine that has lost its lease may still run units, so its address stays.
    const members = [...(saved?.members ?? []), ...present.flatMap(({ address }) => address ?? [])];
    const allow = snapshotOrNull(agent)?.restore?.allowOutgoing ?? saved?.allow ?? [];
    const policy = { allow, members: [...new Set(members)] };
    if (!isDeepStrictEqual(policy, saved)) await this.#file.save(policy);
    if (isDeepStrictEqual(policy, this.#loaded) && (await host.areLoaded())) return;
    this.#loaded = null;
    const problem = await host.probe();
    if (problem !== null) throw new InvalidInputError(openTrialRefusal(problem));
    await host.load(policy);
    this.#loaded = policy;
  }
}
