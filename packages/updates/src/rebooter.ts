import type { Agent } from '@muster/agent';
import { SystemdRefusedError } from '@muster/core';
import type { AgentRegistry, Clock, Log } from '@muster/core';
import type { HostSystem, Inhibitor } from '@muster/systemd';
import { reasonToStayUp } from './permission.ts';
import type { Permission } from './permission.ts';
import { phrase } from './phrase.ts';
import type { CommandEnd } from './shell-command.ts';
import type { SystemState } from './system-state.ts';

export interface RebooterOptions {
  readonly state: SystemState;
  readonly agent: Pick<AgentRegistry, 'snapshot'>;
  readonly clients: Pick<Agent['leaving'], 'mayGoDown' | 'staysUp'>;
  readonly host: Pick<HostSystem, 'blockers' | 'isGoingDown' | 'reboot'>;
  /** The commands of `musterctl run` count as locks. None begins while `goesDown` is noted. */
  readonly runs?: () => readonly Inhibitor[];
  /** Runs `updates.reboot`. null: it is not set. */
  readonly rebootCommand: () => Promise<CommandEnd> | null;
  readonly clock: Clock;
  readonly log: Log;
}

interface Failure {
  readonly text: string;
  /** false: there was no answer, so the machine may still reboot. */
  readonly isCertain: boolean;
}

const retryMs = 60_000;

/**
 * Uses the permission to reboot: it says in etcd that the machine goes down, lets the clients of
 * its units leave, and then requests the reboot. If musterd dies in between, the next one checks
 * everything again.
 */
export class Rebooter {
  readonly #options: RebooterOptions;
  /** The last request. `since` identifies its permission, and `retryAt` is by the boot clock. */
  #last: { readonly since: number; readonly retryAt: number } | null = null;

  constructor(options: RebooterOptions) {
    this.#options = options;
  }

  /** @throws if etcd or the system does not answer; no reboot is requested after that */
  async follow(permission: Permission | null): Promise<void> {
    const { state, clients, clock, log } = this.#options;
    if (permission === null) {
      this.#last = null;
      return this.#stayUp(null);
    }
    const { since, origin } = permission.task;
    if (this.#last?.since === since && clock.monotonic() < this.#last.retryAt) return;
    if (!(await this.#mayReboot(permission))) return;
    // `goesDown` comes first, or the leader would withdraw the permission when the copies leave.
    // After a wait for clients, etcd confirms it once more.
    if (state.notes.goesDown && !clients.mayGoDown()) return;
    if (!(await this.#confirm(permission)) || !clients.mayGoDown()) return;
    // A run may have begun while etcd was asked.
    if (this.#runs().length > 0) return;
    log.info({ by: origin.by }, 'rebooting this machine');
    const failure = await this.#request();
    this.#last = { since, retryAt: failure === null ? Infinity : clock.monotonic() + retryMs };
    if (failure === null) return;
    log.error({ reason: failure.text }, 'could not reboot this machine, will try again');
    if (failure.isCertain) await this.#stayUp(failure.text);
    else state.found({ staysUp: failure.text });
  }

  #runs(): readonly Inhibitor[] {
    return this.#options.runs?.() ?? [];
  }

  async #confirm({ revision }: Permission): Promise<boolean> {
    const { state, log } = this.#options;
    try {
      return await state.goDown(revision);
    } catch (error) {
      log.debug({ reason: phrase(error) }, 'etcd has not confirmed the permission to reboot');
      throw error;
    }
  }

  async #mayReboot(permission: Permission): Promise<boolean> {
    const { state, host, agent, clock } = this.#options;
    try {
      if (await host.isGoingDown()) return false;
      const blockers = [...(await host.blockers()), ...this.#runs()];
      const reason = reasonToStayUp(permission, {
        ...agent.snapshot(),
        now: clock.now(),
        blockers,
      });
      if (reason !== null) await this.#stayUp(reason);
      return reason === null;
    } catch (error) {
      state.found({
        staysUp: `it cannot tell whether anything blocks the shutdown: ${phrase(error)}`,
      });
      throw error;
    }
  }

  /** Takes `goesDown` back only when systemd and logind say that no shutdown is under way. */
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
      return { text: phrase(error), isCertain: error instanceof SystemdRefusedError };
    }
  }
}
