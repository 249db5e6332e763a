import { isProxyCredential } from '@muster/core/model/credential';
import { isWildcardHost } from '@muster/core/model/route';
import { routeKey } from '@muster/core/routes/backends';
import { groupBy } from '@muster/core/runtime/group-by';
import type { CertificateStatus } from '@muster/core/status/certificate-status';
import type { ProblemFinding } from '@muster/core/status/finding';
import { mtuRemedy } from '@muster/core/text/packet-size';
import { describeUnreachablePorts, smallestMtu } from '@muster/core/status/proxy-status';
import { routesStatus } from '@muster/core/status/route-status';
import type { RoutesStatus, RouteStatus } from '@muster/core/status/route-status';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { isRecent } from './finder.ts';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

/*
 * The findings about routes list no `units`, because those units are running. A rollout that is
 * stuck at one of them must not be merged into these findings.
 */

/** The grace period for a proxy to start, and for musterd to restart. */
const startingMs = 30_000;

/** The grace period for a host's first certificate, unless an attempt has already failed. */
const orderingMs = 120_000;

const maxNotes = 5;

export const findMissingProxy: ProblemFinder = (evidence) => {
  const { routes, proxies, proxyUnit, note } = statusOf(evidence);
  if (routes.length === 0 || hasProxy(evidence) || isProxyNew(evidence, startingMs)) return [];
  return {
    title: `Visitors cannot reach ${shortList([...new Set(routes.map(({ host }) => host))])}, because no proxy is up`,
    why: note ?? linesOf(proxies.flatMap(({ notes }) => notes)),
    remedy:
      note === null
        ? `See why: musterctl status ${proxyUnit}`
        : 'See what the proxy lacks: musterctl routes',
    machines: proxies.map(({ machine }) => machine),
  };
};

export const findProxiesWithoutMusterd: ProblemFinder = (evidence) =>
  statusOf(evidence).proxies.flatMap(({ machine, state }) => {
    const since = evidence.snapshot.machines.get(machine)?.awaySince ?? 0;
    if (state !== 'away' || isRecent(evidence, since, startingMs)) return [];
    return {
      subject: machine,
      title: `Updates of units with routes wait, because musterd is stopped on ${machine}`,
      why: 'The proxy on that machine learns of no change, so planned moves of these units wait too.',
      remedy: 'Start musterd on that machine: systemctl start musterd',
      machines: [machine],
      since,
    };
  });

export const findProxyProblems: ProblemFinder = (evidence) =>
  statusOf(evidence).proxies.flatMap(({ machine, problem }) => {
    if (problem === null) return [];
    return {
      subject: machine,
      title: `Visitors may get outdated routes or certificates from the proxy on ${machine}`,
      why: problem,
      remedy: 'Read the log on that machine: journalctl -u musterd',
      machines: [machine],
    };
  });

export const findUnreachableCopies: ProblemFinder = (evidence) =>
  statusOf(evidence).proxies.flatMap(({ machine, unreachable }) => {
    if (unreachable === undefined) return [];
    const mtu = smallestMtu(unreachable);
    const steps = [
      mtu !== null && mtuRemedy(mtu),
      unreachable.some((copy) => copy.mtu === undefined) &&
        "Allow all ports between the machines in their firewalls, and in your provider's.",
    ];
    return {
      subject: machine,
      title: `Requests through the proxy on ${machine} may fail`,
      why: `The proxy cannot connect to ${describeUnreachablePorts(unreachable)}.`,
      remedy: steps.filter(Boolean).join('\n'),
      machines: [machine],
    };
  });

/** Finds the routes that some proxy reports as failing, unless their units are stopped or opt out. */
export const findFailingRoutes: ProblemFinder = (evidence) => {
  const { snapshot } = evidence;
  const reports = statusOf(evidence).proxies.flatMap(({ machine, state }) => {
    const routes = state === 'up' ? snapshot.proxies.get(machine)?.failingRoutes : undefined;
    return routes?.map((route) => ({ route, machine })) ?? [];
  });
  const byRoute = groupBy(reports, ({ route }) => route);
  const shouldAnswer = ({ unit: name }: { unit: string }): boolean => {
    const unit = snapshot.units.get(name);
    if (unit?.desiredState !== 'launched') return false;
    return unitFactsIn(snapshot, name, unit.hash).requirements.expectsRouteErrors !== true;
  };
  return statusOf(evidence).routes.flatMap((route) => {
    const { name, project, units, copies } = route;
    const machines = byRoute.get(routeKey(route))?.map(({ machine }) => machine);
    if (machines === undefined || !copies.some(shouldAnswer)) return [];
    return {
      subject: routeKey(route),
      title: `Requests to ${name} are failing`,
      why: `Most responses of the proxy on ${shortList(machines, 2)} had a status of 5xx for 2 minutes or more.`,
      remedy: `Read the log: musterctl logs ${project ?? units.join(' ')}\nIf these responses are intended, add RouteAlert=no to [X-Fleet].`,
      machines,
      ...(project !== null && { project }),
    };
  });
};

export const findSecretsRejectedByProxies: ProblemFinder = (evidence) => {
  const all = statusOf(evidence).proxies.flatMap(({ machine, refused }) =>
    refused.map((each) => ({ ...each, machine })),
  );
  return [...groupBy(all, ({ credential }) => credential)].map(([credential, refusals]) => ({
    subject: credential,
    ...(isProxyCredential(credential)
      ? {
          title: `The latest value of ${credential} is not in use, because HAProxy refuses it`,
          why: `${refusals[0].message}\nIts last good value stays in use, if there was one.`,
        }
      : {
          title: `Nobody can log in to the routes that use ${credential}`,
          why: refusals[0].message,
        }),
    remedy: `Correct it: musterctl secret set ${credential} FILE`,
    machines: refusals.map(({ machine }) => machine),
    since: evidence.snapshot.credentials.get(credential)?.origin.at ?? null,
  }));
};

/** Finds hosts with no certificate or a temporary one. If there is no proxy, only that is reported. */
export const findMissingRouteCerts: ProblemFinder = (evidence) => {
  if (!hasProxy(evidence)) return [];
  const { units } = evidence.snapshot;
  const isNew = ({ copies }: RouteStatus): boolean =>
    isProxyNew(evidence, orderingMs) ||
    copies.every(({ unit }) => isRecent(evidence, units.get(unit)?.origin.at, orderingMs));
  const overdue = statusOf(evidence).routes.filter(
    (route) => route.certificate?.order?.problem != null || !isNew(route),
  );
  return certificatesThatAre('missing', overdue, 'Browsers get no trusted certificate for');
};

/** Finds hosts that keep the certificate of another CA, because the order at the wanted one fails. */
export const findWrongIssuerRouteCerts: ProblemFinder = (evidence) => {
  const failing = statusOf(evidence).routes.filter(({ host, certificate }) => {
    const { problem, source } = evidence.snapshot.routes.get(host)?.order ?? {};
    if (problem === undefined || source === undefined) return false;
    return certificate?.source !== source && certificate?.source !== 'own';
  });
  return certificatesThatAre(
    'valid',
    failing,
    "Browsers may not trust the previous CA's certificate for",
  );
};

export const findExpiredRouteCerts: ProblemFinder = (evidence) =>
  certificatesThatAre(
    'expired',
    statusOf(evidence).routes,
    'Browsers refuse the expired certificate of',
  );

export const findExpiringRouteCerts: ProblemFinder = (evidence) =>
  certificatesThatAre(
    'expiring',
    statusOf(evidence).routes,
    'Browsers will soon refuse the certificate of',
  );

function certificatesThatAre(
  state: CertificateStatus['state'],
  routes: readonly RouteStatus[],
  title: string,
): ProblemFinding | [] {
  const byHost = new Map<string, CertificateStatus>();
  for (const { host, certificate } of routes)
    if (certificate?.state === state) byHost.set(host, certificate);
  if (byHost.size === 0) return [];
  const certificates = [...byHost.values()];
  return {
    title: `${title} ${shortList([...byHost.keys()])}`,
    why: linesOf(certificates.flatMap(({ note }) => note ?? [])),
    remedy: linesOf([...new Set([...byHost].map(remedyFor))]),
  };
}

function remedyFor([host, { source, credential, order }]: [string, CertificateStatus]): string {
  if (source === 'own') return `Replace it: musterctl secret set ${credential} FILE`;
  if (isWildcardHost(host) && order === null)
    return 'Get a wildcard certificate, as the example "wildcard" does, and store it with its key: musterctl secret set route-tls.NAME FILE';
  if (order?.problem == null) return 'Read the log on the leader: journalctl -u musterd';
  return [
    'If the request to the CA has failed, check that the leader can connect to it.',
    'If the CA could not validate the host, check that all its A and AAAA records lead to port 80 of a running proxy.',
    'Behind Cloudflare, use the mode "Full" until the first certificate is issued, not "Full (strict)".',
    'Then order again: musterctl routes --retry HOST',
  ].join('\n');
}

function linesOf(notes: readonly string[]): string {
  const more = notes.length > maxNotes ? ['See all: musterctl routes'] : [];
  return [...notes.slice(0, maxNotes), ...more].join('\n');
}

function hasProxy(evidence: ProblemEvidence): boolean {
  return statusOf(evidence).proxies.some(({ state }) => state === 'up' || state === 'away');
}

function isProxyNew(evidence: ProblemEvidence, ms: number): boolean {
  const unit = evidence.snapshot.units.get(statusOf(evidence).proxyUnit ?? '');
  return unit?.desiredState === 'launched' && isRecent(evidence, unit.origin.at, ms);
}

const statuses = new WeakMap<ProblemEvidence, RoutesStatus>();

/** Returns the status of the routes that have copies. It is computed once for all finders. */
function statusOf(evidence: ProblemEvidence): RoutesStatus {
  const { snapshot, now } = evidence;
  if (snapshot.routes.size === 0 && snapshot.proxies.size === 0)
    return { routes: [], proxyUnit: null, proxies: [], note: null };
  return statuses.getOrInsertComputed(evidence, () => {
    const all = routesStatus(snapshot, now);
    return { ...all, routes: all.routes.filter(({ copies }) => copies.length > 0) };
  });
}
