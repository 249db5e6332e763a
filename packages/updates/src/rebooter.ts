import type { Agent } from '@muster/agent/agent';
import type { AgentRegistry, AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { Maintenance, RebootTask } from '@muster/core/model/maintenance';
import type { Revision } from '@muster/core/model/unit';
import { SystemdRefusedError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { OsRebootServices, LogindInhibitor } from '@muster/systemd/host/host-system';
import { toShortLine } from './short-line.ts';
import type { ShellCommandResult } from './shell-command.ts';
import type { OsStateReporter } from './os-state-reporter.ts';

export interface RebooterOptions extends ClockAndLog {
  readonly state: OsStateReporter;
  readonly agent: Pick<AgentRegistry, 'snapshot'>;
  readonly clients: Pick<Agent['leaving'], 'mayGoDown' | 'staysUp'>;
  readonly host: Pick<OsRebootServices, 'blockers' | 'isGoingDown' | 'reboot'>;
  /** The running `musterctl run` commands, which block a reboot. None starts after `goesDown`. */
  readonly runs?: () => readonly LogindInhibitor[];
  /** Whether dpkg runs for a package update, which blocks a reboot. */
  readonly isInstalling?: () => Promise<boolean>;
  /** Runs the command `updates.reboot`. Returns null if none is configured. */
  readonly rebootCommand: () => Promise<ShellCommandResult> | null;
}

interface Failure {
  readonly text: string;
  /** False if the request got no response, so that the machine may still reboot. */
  readonly isCertain: boolean;
}

const retryMs = 60_000;

/**
 * Carries out a permitted reboot: it sets `goesDown` in etcd, waits until clients are no longer
 * sent to this machine's units, and then requests the reboot. If musterd dies in between, the next
 * one checks everything again.
 */
export class Rebooter {
  readonly #options: RebooterOptions;
  /**
   * The last reboot request: `since` identifies the reboot task, and `retryAt` is the earliest
   * retry on the monotonic clock.
   */
  #last: { readonly since: number; readonly retryAt: number } | null = null;

  constructor(options: RebooterOptions) {
    this.#options = options;
  }

  /** @throws if etcd or the system does not answer; no reboot is requested after that */
  async follow(permission: RebootPermission | null): Promise<void> {
    const { state, clients, clock, log } = this.#options;
    if (permission === null) {
      this.#last = null;
      return this.#stayUp(null);
    }
    const { since, origin } = permission.task;
    if (this.#last?.since === since && clock.monotonic() < this.#last.retryAt) return;
    if (!(await this.#mayReboot(permission))) return;
    // Set `goesDown` before draining clients, or the leader would withdraw the permission when the
    // copies stop serving. After waiting for clients, confirm the permission in etcd again.
    if (state.notes.goesDown && !clients.mayGoDown()) return;
    if (!(await this.#confirm(permission)) || !clients.mayGoDown()) return;
    // A `musterctl run` command may have started during the call to etcd.
    if (this.#runs().length > 0) return;
    log.info({ by: origin.by }, 'rebooting this machine');
    const failure = await this.#request();
    this.#last = { since, retryAt: failure === null ? Infinity : clock.monotonic() + retryMs };
    if (failure === null) return;
    log.error({ reason: failure.text }, 'could not reboot this machine, will try again');
    if (failure.isCertain) await this.#stayUp(failure.text);
    else state.found({ staysUp: failure.text });
  }

  #runs(): readonly LogindInhibitor[] {
    return this.#options.runs?.() ?? [];
  }

  async #confirm({ revision }: RebootPermission): Promise<boolean> {
    const { state, log } = this.#options;
    try {
      return await state.goDown(revision);
    } catch (error) {
      log.debug({ reason: toShortLine(error) }, 'etcd has not confirmed the permission to reboot');
      throw error;
    }
  }

  async #mayReboot(permission: RebootPermission): Promise<boolean> {
    const { state, host, agent, clock } = this.#options;
    try {
      if (await host.isGoingDown()) return false;
      const blockers = [...(await host.blockers()), ...this.#runs()];
      if ((await this.#options.isInstalling?.()) === true)
        blockers.push({ who: 'muster-install.service', why: 'it installs packages' });
      const { assignments } = agent.snapshot();
      const reason = findRebootBlocker(permission, { assignments, now: clock.now(), blockers });
      if (reason !== null) await this.#stayUp(reason);
      return reason === null;
    } catch (error) {
      const staysUp = `it cannot tell whether anything blocks the shutdown: ${toShortLine(error)}`;
      state.found({ staysUp });
      throw error;
    }
  }

  /** Clears `goesDown`, but only if systemd and logind say that no shutdown is under way. */
  async #stayUp(staysUp: string | null): Promise<void> {
    const { state, host, clients } = this.#options;
    if (state.notes.goesDown && (await host.isGoingDown())) return;
    if (state.notes.goesDown) clients.staysUp();
    state.found({ staysUp });
    await state.note({ goesDown: false });
  }

  async #request(): Promise<Failure | null> {
    const { host, rebootCommand } = this.#options;
    const end = await rebootCommand();
    if (end?.status === 0) return null;
    if (end !== null) return { text: `updates.reboot ${end.text}`, isCertain: end.status !== null };
    try {
      await host.reboot();
      return null;
    } catch (error) {
      return { text: toShortLine(error), isCertain: error instanceof SystemdRefusedError };
    }
  }
}

/** The leader's permission to reboot, which is valid for the current boot only. */
interface RebootPermission {
  readonly task: RebootTask;
  readonly revision: Revision;
}

export function rebootPermissionOf(
  record: Maintenance | null,
  bootId: string,
): RebootPermission | null {
  if (record?.task?.type !== 'reboot') return null;
  const { task, modRevision: revision } = record;
  return task.state === 'rebooting' && task.bootId === bootId ? { task, revision } : null;
}

interface Circumstances extends Pick<AgentSnapshot, 'assignments'> {
  /** The time on this machine's clock, in ms since the epoch. */
  readonly now: number;
  readonly blockers: readonly LogindInhibitor[];
}

/** Returns why the machine must not reboot now, even if the reboot is forced. Null if it may. */
function findRebootBlocker(
  { task: { window }, revision }: RebootPermission,
  { assignments, now, blockers }: Circumstances,
): string | null {
  const late = assignments.find(({ createRevision = 0 }) => createRevision > revision);
  if (late !== undefined) return `${late.unit} was assigned to it after its permission`;
  if (window !== undefined && (now < window.start || now >= window.end)) {
    return 'its own clock is outside of the window';
  }
  const [lock] = blockers;
  return lock === undefined
    ? null
    : `${toShortLine(lock.who)} blocks the shutdown (${toShortLine(lock.why)})`;
}
