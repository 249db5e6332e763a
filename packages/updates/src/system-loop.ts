import { ReconcileLoop, StoreUnavailableError } from '@muster/core';
import type { AgentRegistry, Maintenance, Systemd } from '@muster/core';
import type { HostSystem } from '@muster/systemd';
import { permissionIn } from './permission.ts';
import { watchNeed } from './reboot-need.ts';
import type { Need, NeedSources } from './reboot-need.ts';
import { Rebooter } from './rebooter.ts';
import type { RebooterOptions } from './rebooter.ts';

export interface SystemLoopOptions extends RebooterOptions, NeedSources {
  readonly host: HostSystem;
  readonly agent: Pick<AgentRegistry, 'snapshot' | 'onChange'>;
  readonly systemd: Pick<Systemd, 'files'>;
  /** See `Registry.maintenance`. */
  readonly maintenance: () => Maintenance | null;
  readonly localMembers: () => Promise<readonly string[]>;
}

/** The pause between two passes, with and without a reboot task. */
const resyncMs = { busy: 1000, idle: 60_000 };
const membersMaxAgeMs = 30_000;
/** Keeps the presence small. A socket can leave a failed unit behind for each connection. */
const maxFailedUnits = 200;

/** The machine's part in reboots: it reports on its system, and follows its task. */
export class SystemLoop {
  readonly #options: SystemLoopOptions;
  readonly #loop: ReconcileLoop;
  readonly #rebooter: Rebooter;
  #membersReadAt = -Infinity;

  constructor(options: SystemLoopOptions) {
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
    const onChange = (need: Need): void => this.#onNeed(need);
    await Promise.all([
      watchNeed({ ...this.#options, known: state.notes.need, onChange }, signal),
      this.#loop.run(signal),
    ]);
    unsubscribe();
  }

  #onNeed(need: Need): void {
    const { state, clock, log } = this.#options;
    const isNeeded = need.rebootNeed === 'yes';
    if (isNeeded) log.info({ ...need }, 'this machine needs a reboot');
    if (need.rebootNeed === 'unknown')
      log.warn({ reason: need.source }, 'cannot tell whether this machine needs a reboot');
    void state.note({
      need,
      neededSince: isNeeded ? (state.notes.neededSince ?? clock.now()) : null,
    });
    this.#loop.kick();
  }

  async #pass(): Promise<void> {
    const { state, host, maintenance } = this.#options;
    if (state.findings.bootedAt === null) state.found({ bootedAt: await host.bootedAt() });
    const hasTask = maintenance()?.task?.type === 'reboot';
    this.#loop.setResync(hasTask ? resyncMs.busy : resyncMs.idle);
    try {
      state.found({ failedUnits: hasTask ? await this.#failedUnits() : null });
    } catch (error) {
      // With the old list, a machine whose systemd hangs would pass its check.
      state.found({ failedUnits: null });
      throw error;
    }
    if (hasTask || state.notes.need?.rebootNeed === 'yes') await this.#readMembers();
    else state.found({ etcdMembers: null });
    await this.#rebooter.follow(permissionIn(maintenance(), state.notes.bootId));
  }

  async #readMembers(): Promise<void> {
    const { state, clock, localMembers } = this.#options;
    const isFresh = clock.monotonic() - this.#membersReadAt < membersMaxAgeMs;
    if (isFresh && state.findings.etcdMembers !== null) return;
    // If the read fails, a list that is already known serves until the next one is due.
    this.#membersReadAt = clock.monotonic();
    state.found({ etcdMembers: await localMembers() });
  }

  async #failedUnits(): Promise<readonly string[]> {
    const { host, systemd } = this.#options;
    const failed = await host.failedUnits();
    if (failed.length === 0) return failed;
    const own = await systemd.files();
    const isOwn = (name: string): boolean => own.has(name) || own.has(name.replace(/@.*\./, '@.'));
    return failed
      .filter((name) => !isOwn(name))
      .sort()
      .slice(0, maxFailedUnits);
  }
}
