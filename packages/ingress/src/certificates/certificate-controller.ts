import { untilSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Leadership } from '@muster/core/interfaces/leadership';
import { acmeAccountCredential, acmeRootCredential } from '@muster/core/model/credential';
import { isUpgraded } from '@muster/core/model/releases';
import type { RouteCertificate, RouteHost } from '@muster/core/model/route';
import { isRestorePending } from '@muster/core/recovery/restore';
import { hostCredentialName } from '@muster/core/routes/proxy-credentials';
import { findProxyUnit } from '@muster/core/routes/proxy-unit';
import { isClockTrusted } from '@muster/core/runtime/clock';
import { messageOf, StoreUnavailableError } from '@muster/core/runtime/errors';
import { warnOnce } from '@muster/core/runtime/log';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { linkSignals } from '@muster/core/runtime/signals';
import { isPermissionDenied } from '@muster/registry/store/store';
import { AcmeError } from './issuers.ts';
import type { AcmeOrderRequest, CertificateIssuers, IssuedCertificate } from './issuers.ts';
import {
  orderAfterChallengeFixed,
  orderAfterFailure,
  orderWithNewAttempt,
  routeUnlessOrderStale,
} from './orders.ts';
import type { IssuanceAttempt, IssuanceOutcome } from './orders.ts';
import { planCertificates } from './plan-certificates.ts';

interface ControllerOptions extends ClockAndLog {
  readonly issuers: CertificateIssuers;
  /** Aborts when musterd stops. Only this cancels a running order; losing leadership does not. */
  readonly stopSignal: AbortSignal;
}

interface Access {
  readonly view: Pick<ClusterView, 'snapshot' | 'atLeast' | 'onChange'>;
  readonly leadership: Pick<Leadership, 'certificates' | 'writeRoute'>;
}

const resyncMs = 10_000;
const restMs = 250;
const catchUpMs = 5_000;
const probeMs = 60_000;
const maxProbes = 20;
/** Orders run one after the other, but one that takes longer than this holds up no other host. */
const slowOrderMs = 30_000;
const temporaryRetryMs = 600_000;

/**
 * Obtains and renews the certificates of routes while this musterd leads. Even a short outage of
 * etcd ends a leadership, so a running order continues without it. Its outcome stays in memory, and
 * is stored if this musterd leads again.
 */
export class CertificateController {
  readonly #options: ControllerOptions;
  readonly #outcomes = new Set<IssuanceOutcome>();
  /** When the ACME challenge path of each host was last probed, in boot-clock ms. */
  readonly #probedAt = new Map<string, number>();
  /** After a failure, no temporary certificate is issued before this time, in boot-clock ms. */
  #temporaryFrom = 0;
  /** The running orders, each with its start in boot-clock ms. */
  readonly #running = new Map<IssuanceAttempt, number>();
  #proxyName = '';
  #loop: ReconcileLoop | null = null;

  constructor(options: ControllerOptions) {
    this.#options = options;
  }

  /** Runs for one leadership, until the signal aborts. Never rejects. */
  async run(access: Access, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await untilSnapshot(access.view, ({ routes }) => routes.size > 0, signal);
      await this.#whileRoutesExist(access, signal);
    }
  }

  async #whileRoutesExist(access: Access, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    const idle = new AbortController();
    using ending = linkSignals([signal, idle.signal]);
    const loop = new ReconcileLoop({
      clock,
      resyncMs,
      restMs: () => restMs,
      pass: async () => {
        let snapshot = access.view.snapshot();
        while (!signal.aborted && (await this.#step(access, snapshot, signal))) {
          // Wait until the view has the write, or the one that it conflicted with.
          if (!signal.aborted) await access.view.atLeast(snapshot.revision + 1, catchUpMs);
          snapshot = access.view.snapshot();
        }
        if (snapshot.routes.size === 0) idle.abort();
      },
      onFailure: warnOnce(log, 'keeping certificates failed, will try again'),
    });
    this.#loop = loop;
    const unsubscribe = access.view.onChange(() => loop.kick());
    await loop.run(ending.signal);
    unsubscribe();
  }

  /** Stores an outcome or starts the most urgent order. True if it tried to write to etcd. */
  async #step(access: Access, snapshot: ClusterSnapshot, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#options;
    const proxy = isRestorePending(snapshot.restore) ? null : this.#findProxy(snapshot);
    if (proxy === null) return false;
    for (const outcome of this.#outcomes) {
      const route = routeUnlessOrderStale(outcome, snapshot, proxy.certificates);
      if (route === null || (await this.#store(access, outcome, route)))
        this.#outcomes.delete(outcome);
      if (route !== null) return true;
    }
    const plan = planCertificates(snapshot, proxy, clock.now(), isClockTrusted(clock));
    const [[correction], [internal]] = [plan.corrections, plan.internal];
    const next = this.#nextOrder(plan.orders, proxy.certificates);
    const [temporary] = clock.monotonic() >= this.#temporaryFrom ? plan.temporary : [];
    const attempt = (route: RouteHost, source: string): IssuanceAttempt => ({
      route,
      source,
      begun: orderWithNewAttempt(route.order, source, clock.now()),
      replaces:
        snapshot.credentials.get(hostCredentialName('issued', route.host))?.modRevision ?? 0,
    });
    if (correction) await writeRoute(access, correction);
    else if (internal) await this.#issueInternal(access, attempt(internal, 'internal'));
    else if (temporary) return this.#issueTemporary(access, temporary);
    else if (snapshot.restore?.isTrial) return false;
    else if (next) await this.#begin(access, attempt(next, proxy.certificates));
    else if (snapshot.acme === null) return false;
    else return this.#probe(access, { routes: plan.probes, ...snapshot.acme }, signal);
    return true;
  }

  #nextOrder(due: readonly RouteHost[], source: string): RouteHost | undefined {
    const lastBeganAt = Math.max(...this.#running.values());
    if (this.#options.clock.monotonic() < lastBeganAt + slowOrderMs) return undefined;
    const running = [...this.#running.keys()].filter((attempt) => attempt.source === source);
    return due.find(({ host }) => !running.some(({ route }) => route.host === host));
  }

  /** Finds the proxy's unit. It scans all units only if the last one found is not launched. */
  #findProxy(snapshot: ClusterSnapshot): ReturnType<typeof findProxyUnit> {
    const known = findProxyUnit(snapshot, [this.#proxyName]);
    const proxy = known?.unit.desiredState === 'launched' ? known : findProxyUnit(snapshot);
    this.#proxyName = proxy?.unit.name ?? '';
    return proxy;
  }

  /** Issues a certificate from the internal CA, which has no rate limit and needs no backoff. */
  async #issueInternal(access: Access, attempt: IssuanceAttempt): Promise<void> {
    let outcome: IssuanceOutcome;
    try {
      const issued = await this.#signInternally(access, attempt.route.host);
      outcome = { ...attempt, type: 'issued', issued };
    } catch (error) {
      outcome = this.#ownFailure(attempt, error);
    }
    await this.#store(access, outcome, attempt.route);
  }

  /** A failure is only logged, because storing it would delay the host's order. */
  async #issueTemporary(access: Access, route: RouteHost): Promise<boolean> {
    const { clock, log } = this.#options;
    const { host } = route;
    try {
      const issued = await this.#signInternally(access, host);
      await this.#storeCertificate(access, route, issued, {
        source: 'internal',
        isTemporary: true,
      });
      return true;
    } catch (error) {
      if (isEtcdOutage(error)) throw error;
      log.warn({ host, problem: messageOf(error) }, 'could not issue a temporary certificate');
      this.#temporaryFrom = clock.monotonic() + temporaryRetryMs;
      this.#loop?.kick();
      return false;
    }
  }

  async #signInternally({ view, leadership }: Access, host: string): Promise<IssuedCertificate> {
    const { issuers } = this.#options;
    const authority = await leadership.certificates.authority(() => issuers.createAuthority());
    // The previous release would take the backdating for lifetime, and renew too late.
    return issuers.issueInternal(authority, host, { isLongBackdated: isUpgraded(view.snapshot()) });
  }

  /** Returns the ACME account key, or null if the account first had to be published to proxies. */
  async #publishAccount({ view, leadership }: Access, directory: string): Promise<string | null> {
    const { issuers } = this.#options;
    const { acme } = view.snapshot();
    const key = await leadership.certificates.accountKey(() => issuers.createAccountKey());
    const thumbprint = issuers.accountThumbprint(key);
    if (acme?.directory === directory && acme.thumbprint === thumbprint) return key;
    await leadership.certificates.writeAccount({ directory, thumbprint });
    return null;
  }

  async #begin(access: Access, attempt: IssuanceAttempt): Promise<void> {
    const { route, source: directory, begun } = attempt;
    const accountKey = await this.#publishAccount(access, directory).catch(
      async (error: unknown) => {
        await this.#store(access, this.#ownFailure(attempt, error), route);
        return null;
      },
    );
    if (accountKey === null) return;
    const ca = await readCaSetting(access, directory, acmeRootCredential);
    const externalAccount = await readCaSetting(access, directory, acmeAccountCredential);
    if (!(await writeRoute(access, { ...route, order: begun }))) return;
    this.#running.set(attempt, this.#options.clock.monotonic());
    const request = { directory, accountKey, host: route.host, ca, externalAccount };
    void this.#order(attempt, request).then((outcome) => {
      this.#outcomes.add(outcome);
      this.#running.delete(attempt);
      this.#loop?.kick();
    });
  }

  async #order(attempt: IssuanceAttempt, request: AcmeOrderRequest): Promise<IssuanceOutcome> {
    const { issuers, clock, log, stopSignal } = this.#options;
    const { host, accountKey } = request;
    log.info({ host, source: attempt.source }, 'ordering a certificate');
    // Order even if the challenge probe fails: the CA may reach a host that this machine cannot.
    const reachesProxies =
      attempt.route.order?.challengePath === 'mended'
        ? Promise.resolve(true)
        : issuers.answersChallenge(host, issuers.accountThumbprint(accountKey), stopSignal);
    this.#probedAt.set(host, clock.monotonic());
    try {
      const issued = await issuers.order({ ...request, reachesProxies }, stopSignal);
      return { ...attempt, type: 'issued', issued };
    } catch (error) {
      return this.#failure(attempt, error, !(await reachesProxies));
    }
  }

  /** Turns a local error, such as a damaged key, into a failed outcome. Rethrows etcd outages. */
  #ownFailure(attempt: IssuanceAttempt, error: unknown): IssuanceOutcome {
    if (isEtcdOutage(error)) throw error;
    return this.#failure(attempt, error, false);
  }

  #failure(attempt: IssuanceAttempt, error: unknown, isPathBroken: boolean): IssuanceOutcome {
    const retryAfterMs = error instanceof AcmeError ? error.facts.retryAfterMs : undefined;
    const failure = { message: messageOf(error), retryAfterMs, isPathBroken };
    const order = orderAfterFailure(attempt.begun, failure, this.#options.clock.now());
    return { ...attempt, type: 'failed', order };
  }

  /** Stores an outcome in etcd. Returns false if the route's record or the leader has changed. */
  async #store(access: Access, outcome: IssuanceOutcome, route: RouteHost): Promise<boolean> {
    const { log } = this.#options;
    const { host } = route;
    const { source } = outcome;
    if (outcome.type === 'failed') {
      const { order } = outcome;
      if (!(await writeRoute(access, { ...route, order }))) return false;
      const nextAt = new Date(order.nextAt).toISOString();
      log.warn({ host, source, problem: order.problem, nextAt }, 'could not get a certificate');
      return true;
    }
    return this.#storeCertificate(access, route, outcome.issued, { source });
  }

  async #storeCertificate(
    access: Access,
    route: RouteHost,
    { pem, hosts, notBefore, notAfter }: IssuedCertificate,
    kind: Pick<RouteCertificate, 'source' | 'isTemporary'>,
  ): Promise<boolean> {
    const { clock, log } = this.#options;
    const { host } = route;
    const isStored = await access.leadership.certificates.writeCertificate(route, {
      value: Buffer.from(pem),
      certificate: { hosts, notBefore, notAfter, ...kind },
      origin: { by: 'musterd', at: clock.now() },
      previous: access.view.snapshot().credentials.get(hostCredentialName('issued', host)) ?? null,
    });
    if (isStored) log.info({ host, ...kind }, 'stored a certificate');
    return isStored;
  }

  /** Probes hosts with a broken challenge path. Returns whether one of them works again. */
  async #probe(
    access: Access,
    { routes, thumbprint }: { readonly routes: readonly RouteHost[]; readonly thumbprint: string },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { issuers, clock } = this.#options;
    const now = clock.monotonic();
    const known = access.view.snapshot().routes;
    for (const host of this.#probedAt.keys()) if (!known.has(host)) this.#probedAt.delete(host);
    const lastAt = ({ host }: RouteHost): number => this.#probedAt.get(host) ?? -probeMs;
    const due = routes.filter((route) => now >= lastAt(route) + probeMs);
    due.sort((a, b) => lastAt(a) - lastAt(b));
    const probes = due.slice(0, maxProbes).map(async (route) => {
      const { host, order } = route;
      this.#probedAt.set(host, now);
      if (!order || !(await issuers.answersChallenge(host, thumbprint, signal))) return false;
      return writeRoute(access, { ...route, order: orderAfterChallengeFixed(order, clock.now()) });
    });
    return (await Promise.all(probes)).includes(true);
  }
}

function isEtcdOutage(error: unknown): boolean {
  return error instanceof StoreUnavailableError && !isPermissionDenied(error);
}

/** Let's Encrypt needs no such credential, and that of an earlier CA must not break a change to it. */
async function readCaSetting(
  { view, leadership }: Access,
  directory: string,
  name: string,
): Promise<string | undefined> {
  const isLetsEncrypt = new URL(directory).hostname.endsWith('.letsencrypt.org');
  if (isLetsEncrypt || !view.snapshot().credentials.has(name)) return undefined;
  return leadership.certificates.credentialText(name);
}

async function writeRoute({ leadership }: Access, route: RouteHost): Promise<boolean> {
  return (await leadership.writeRoute(route.host, route, route.modRevision)) === 'committed';
}
