import { isDeepStrictEqual } from 'node:util';
import type { Revision } from '@muster/core/model/unit';
import { messageOf } from '@muster/core/runtime/errors';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { addsAccessRule } from '../haproxy/access-rules.ts';
import { noBackendTimeoutMs } from '../haproxy/tables.ts';
import {
  desiredProxyConfig,
  isDirectiveCredential,
  latestProxyRevision,
  credentialsInProxyConfig,
} from '../haproxy/structure.ts';
import { proxyConfigHash } from '../haproxy/config-file.ts';
import type { StaticProxyConfig } from '../haproxy/config-file.ts';
import { buildValidProxyConfig } from './build-valid-config.ts';
import type { ProxyConfigRequest, ValidProxyConfig } from './build-valid-config.ts';
import type { ProxyDependencies, SharedProxyState } from './proxy-state.ts';
import type { BackendController } from './backend-controller.ts';

/** A reload is delayed by this time, so that several changes are applied with one reload. */
const collectMs = 5_000;
const waitingMs = 500;
const retryMs = 2_000;
/** The interval between idle passes, which notice when an operator's certificate expires. */
const restMs = 60_000;
/** After HAProxy has been down for this long, its directives may be replaced without a reload. */
const strandedMs = 30_000;

/**
 * Writes hosts, paths, certificates and directives to HAProxy's file, and reloads HAProxy. New
 * directives wait until HAProxy runs, because only a reload proves that it can start with them.
 */
export class HaproxyReloader {
  readonly loop: ReconcileLoop;
  readonly #parts: ProxyDependencies;
  readonly #state: SharedProxyState;
  readonly #tables: BackendController;
  #last: {
    request: ProxyConfigRequest;
    choice: ValidProxyConfig;
    at: number;
    round: number;
  } | null = null;
  /** Counts the calls of `review`. */
  #round = 0;
  #finishedRound = -1;
  #dueSince: number | null = null;
  #downSince: number | null = null;
  /** Set after a reload with several new directives has failed. They are then tried one by one. */
  #isCautious = false;

  constructor(parts: ProxyDependencies, state: SharedProxyState, tables: BackendController) {
    this.#parts = parts;
    this.#state = state;
    this.#tables = tables;
    this.loop = new ReconcileLoop({
      clock: parts.clock,
      pass: async (signal) => {
        const { stored, problem } = state;
        this.loop.setResync(await this.#pass(signal));
        if (stored !== state.stored || problem !== state.problem) tables.loop.kick();
      },
      resyncMs: restMs,
      restMs: () => 50,
      maxBackoffMs: 30_000,
      onFailure: (error) => {
        this.#last = null;
        state.setProblem('structure', messageOf(error));
        tables.loop.kick();
      },
    });
  }

  /** Forces a new check of the structure. The returned function tells whether it has finished. */
  review(): () => boolean {
    const round = ++this.#round;
    this.loop.kick();
    return () => this.#finishedRound >= round;
  }

  /** Returns the time until the next pass. */
  async #pass(signal: AbortSignal): Promise<number> {
    const { host, clock } = this.#parts;
    const state = this.#state;
    const round = this.#round;
    const runs = await this.#endTrial();
    const records = state.records();
    if (typeof records === 'string') return retryMs;
    const wanted = {
      ...desiredProxyConfig(records, state.stored.structure, clock.now()),
      trustedProxies: state.trustedProxies,
    };
    const request = { wanted, runs, directives: this.#allowedDirectives(runs) };
    const choice = await this.#choose(request, signal);
    const { structure, deferred, problem } = choice;
    // Start over if HAProxy has started with the old file while the new one was being checked.
    if (runs === null && (await host.inspect()) !== null) return waitingMs;
    const needsReload = runs !== null && runs !== proxyConfigHash(structure);
    if (needsReload && !(this.#mayReload(structure) && (await this.#reload(structure, signal)))) {
      this.#finishedRound = round;
      return waitingMs;
    }
    const newest = Math.max(latestProxyRevision(records), state.stored.revision);
    const revision = Math.min(newest, ...deferred.map((value) => value.revision - 1));
    await this.#commit(choice, revision);
    this.#finishedRound = round;
    state.setProblem('structure', problem);
    if (deferred.length === 0) this.#isCautious = false;
    return deferred.length > 0 || runs === null ? retryMs : restMs;
  }

  /** Commits or discards the structure of an unconfirmed reload. Returns HAProxy's running hash. */
  async #endTrial(): Promise<string | null> {
    const { trial, structure } = this.#state.stored;
    let runs: string | null = null;
    try {
      runs = (await this.#parts.host.inspect())?.hash ?? null;
      return runs;
    } finally {
      const isLoaded = trial !== null && runs === proxyConfigHash(trial);
      if (trial !== null)
        await this.#state.save({ trial: null, structure: isLoaded ? trial : structure });
    }
  }

  #allowedDirectives(runs: string | null): ProxyConfigRequest['directives'] {
    const { unit, stored } = this.#state;
    const now = this.#parts.clock.monotonic();
    this.#downSince = runs === null && unit?.isLaunched ? (this.#downSince ?? now) : null;
    if (runs !== null) return this.#isCautious ? 'one' : 'all';
    const isStranded = now - (this.#downSince ?? now) >= strandedMs;
    return isStranded && stored.structure.directives.length > 0 ? 'all' : 'none';
  }

  async #choose(request: ProxyConfigRequest, signal: AbortSignal): Promise<ValidProxyConfig> {
    const { clock } = this.#parts;
    const [last, round] = [this.#last, this.#round];
    if (last?.round === round && isDeepStrictEqual(last.request, request)) {
      const { problem, deferred } = last.choice;
      const mayGetMore = problem !== null || (deferred.length > 0 && request.directives !== 'none');
      if (!mayGetMore || clock.monotonic() - last.at < retryMs) return last.choice;
    }
    const choice = await buildValidProxyConfig(this.#parts, request, this.#state.stored, signal);
    this.#last = { request, choice, round, at: clock.monotonic() };
    return choice;
  }

  #mayReload(next: StaticProxyConfig): boolean {
    const { unit, stored } = this.#state;
    const now = this.#parts.clock.monotonic();
    this.#dueSince ??= now;
    // Do not reload a proxy that is stopping, because a new worker would report itself as ready.
    if (unit?.isLeaving) return false;
    if (stored.structure.isPartial) return true;
    const { structure } = stored;
    const isUrgent =
      losesPath(structure, next) ||
      addsAccessRule(structure.hosts, next.hosts) ||
      !isDeepStrictEqual(structure.trustedProxies, next.trustedProxies);
    const waitMs = isUrgent ? 0 : collectMs;
    // Delay the reload while requests wait for a backend: the old process would never get one.
    return now - this.#dueSince >= waitMs + (this.#tables.isHolding() ? noBackendTimeoutMs : 0);
  }

  /** Reloads HAProxy with the structure. On failure it restores the old file and returns false. */
  async #reload(trial: StaticProxyConfig, signal: AbortSignal): Promise<boolean> {
    const { host, log } = this.#parts;
    signal.throwIfAborted();
    await this.#state.save({ trial });
    // Check again: during the write, the proxy may have begun to hold requests or to stop.
    if (!this.#mayReload(trial)) {
      await this.#state.save({ trial: null });
      return false;
    }
    this.#tables.loop.kick();
    const message = await host.reload(signal).catch(async (error: unknown) => {
      await this.#endTrial();
      throw error;
    });
    const hash = proxyConfigHash(trial);
    if (message === null && (await this.#comesToRun(hash, signal))) {
      log.info({ hash, hosts: trial.hosts.length }, 'the proxy was reloaded');
      return true;
    }
    await this.#state.save({ trial: null });
    await this.#blame(trial, message ?? 'HAProxy does not run with the new file after its reload');
    return false;
  }

  /** Polls until HAProxy reports the hash. The old worker shares the socket and may respond too. */
  async #comesToRun(hash: string, signal: AbortSignal): Promise<boolean> {
    const { host, clock } = this.#parts;
    for (let looks = 0; looks < 10; looks++) {
      const running = await host.inspect();
      if (running === null) throw new Error('HAProxy has ended during a reload');
      if (running.hash === hash) return true;
      await clock.sleep(waitingMs, signal);
      signal.throwIfAborted();
    }
    return false;
  }

  async #blame(trial: StaticProxyConfig, message: string): Promise<void> {
    const { structure, refused } = this.#state.stored;
    const [before, after] = [credentialsInProxyConfig(structure), credentialsInProxyConfig(trial)];
    const [credential, ...others] = [...new Set([...before.keys(), ...after.keys()])].filter(
      (name) => isDirectiveCredential(name) && before.get(name)?.text !== after.get(name)?.text,
    );
    this.#last = null;
    if (credential === undefined || (others.length > 0 && this.#isCautious))
      throw new Error(message);
    this.#isCautious = others.length > 0;
    if (this.#isCautious) return;
    const failure = { credential, message, failedRevision: after.get(credential)?.revision ?? 0 };
    this.#parts.log.warn({ credential, problem: message }, 'HAProxy refuses a secret');
    await this.#state.save({
      refused: [...refused.filter((each) => each.credential !== credential), failure],
    });
  }

  async #commit({ structure, refused }: ValidProxyConfig, revision: Revision): Promise<void> {
    const { host, log } = this.#parts;
    const before = this.#state.stored;
    await this.#state.save({ structure, trial: null, refused, revision });
    this.#dueSince = null;
    for (const { credential, message } of refused) {
      if (!before.refused.some((each) => each.credential === credential))
        log.warn({ credential, problem: message }, 'HAProxy refuses a secret');
    }
    if (before.structure !== structure) await host.prune(structure);
  }
}

/** Whether a path is removed. That needs a reload at once, as the path still captures requests. */
function losesPath(present: StaticProxyConfig, next: StaticProxyConfig): boolean {
  const kept = new Map(next.hosts.map(({ host, paths }) => [host, paths.map(({ path }) => path)]));
  return present.hosts.some(({ host, paths }) =>
    paths.some(({ path }) => kept.get(host)?.includes(path) === false),
  );
}
