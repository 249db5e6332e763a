import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { Systemd } from '@muster/core/interfaces/systemd';
import type { Maintenance } from '@muster/core/model/maintenance';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { OsRebootServices } from '@muster/systemd/host/host-system';
import { Rebooter, rebootPermissionOf } from './rebooter.ts';
import { watchRebootNeed } from './reboot-need.ts';
import type { RebootNeedReport, RebootNeedSources } from './reboot-need.ts';
import type { RebooterOptions } from './rebooter.ts';

export interface RebootControllerOptions extends RebooterOptions, RebootNeedSources {
  readonly host: OsRebootServices;
  readonly agent: Pick<AgentRegistry, 'snapshot' | 'onChange'>;
  readonly systemd: Pick<Systemd, 'files'>;
  /** Returns this machine's maintenance record, which contains its reboot task, or null. */
  readonly maintenance: () => Maintenance | null;
  readonly localMembers: () => Promise<readonly string[]>;
}

/** The pause between two passes, with and without a reboot task. */
const resyncMs = { busy: 1000, idle: 60_000 };
const membersMaxAgeMs = 30_000;
/** Keeps the machine's record small. A socket can leave a failed unit for each connection. */
const maxFailedUnits = 200;

/** Reports the state of the operating system to the leader, and carries out its reboot task. */
export class RebootController {
  readonly #options: RebootControllerOptions;
  readonly #loop: ReconcileLoop;
  readonly #rebooter: Rebooter;
  #membersReadAt = -Infinity;
  /** The failed units that were muster's at the last look. Their files may be gone since. */
  #ownFailed: ReadonlySet<string> = new Set();

  constructor(options: RebootControllerOptions) {
    const { clock, log } = options;
    this.#options = options;
    this.#rebooter = new Rebooter(options);
    this.#loop = new ReconcileLoop({
      clock,
      pass: () => this.#pass(),
      resyncMs: resyncMs.idle,
      restMs: () => 100,
      maxBackoffMs: 5000,
      onFailure: (err, failures) => {
        const level = failures === 1 && !(err instanceof StoreUnavailableError) ? 'warn' : 'debug';
        log[level]({ err }, 'cannot report on the system of this machine, will try again');
      },
    });
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { agent, state } = this.#options;
    const unsubscribe = agent.onChange(() => this.#loop.kick());
    const unsubscribeFromPackages = state.packageChanges.add(() => this.#loop.kick());
    const onChange = (need: RebootNeedReport): void => this.#onNeed(need);
    await Promise.all([
      watchRebootNeed({ ...this.#options, known: state.notes.need, onChange }, signal),
      this.#loop.run(signal),
    ]);
    unsubscribe();
    unsubscribeFromPackages();
  }

  #onNeed(need: RebootNeedReport): void {
    const { state, clock, log } = this.#options;
    const isNeeded = need.rebootNeed === 'yes';
    if (isNeeded) log.info({ ...need }, 'this machine needs a reboot');
    if (need.rebootNeed === 'unknown')
      log.warn({ reason: need.source }, 'cannot tell whether this machine needs a reboot');
    const neededSince = isNeeded ? (state.notes.neededSince ?? clock.now()) : null;
    void state.note({ need, neededSince });
    this.#loop.kick();
  }

  async #pass(): Promise<void> {
    const { state, host, maintenance } = this.#options;
    if (state.findings.bootedAt === null) state.found({ bootedAt: await host.bootedAt() });
    const hasTask = maintenance()?.task?.type === 'reboot';
    this.#loop.setResync(hasTask ? resyncMs.busy : resyncMs.idle);
    try {
      const isCanary = state.findings.packages?.versions !== undefined;
      state.found({ failedUnits: hasTask || isCanary ? await this.#failedUnits() : null });
    } catch (error) {
      // Clear the stale list, or a machine whose systemd hangs would pass the check after a reboot.
      state.found({ failedUnits: null });
      throw error;
    }
    const mayHaveUpdates = ['ready', 'installed'].includes(state.findings.packages?.state ?? '');
    if (hasTask || mayHaveUpdates || state.notes.need?.rebootNeed === 'yes')
      await this.#readMembers();
    else state.found({ etcdMembers: null });
    await this.#rebooter.follow(rebootPermissionOf(maintenance(), state.notes.bootId));
  }

  async #readMembers(): Promise<void> {
    const { state, clock, localMembers } = this.#options;
    const isFresh = clock.monotonic() - this.#membersReadAt < membersMaxAgeMs;
    if (isFresh && state.findings.etcdMembers !== null) return;
    // Set the time first, so that after a failed read the cached list is used until the next poll.
    this.#membersReadAt = clock.monotonic();
    state.found({ etcdMembers: await localMembers() });
  }

  async #failedUnits(): Promise<readonly string[]> {
    const { host, systemd } = this.#options;
    // The agent may add or remove a unit while systemd is asked, so the files are listed twice.
    const before = await systemd.files();
    const failed = await host.failedUnits();
    const after = failed.length === 0 ? before : await systemd.files();
    const hasFile = (name: string): boolean => before.has(name) || after.has(name);
    const isOwn = (name: string): boolean =>
      this.#ownFailed.has(name) || hasFile(name) || hasFile(name.replace(/@.*\./, '@.'));
    this.#ownFailed = new Set(failed.filter(isOwn));
    const ofHost = failed.filter((name) => !this.#ownFailed.has(name));
    return ofHost.sort().slice(0, maxFailedUnits);
  }
}
