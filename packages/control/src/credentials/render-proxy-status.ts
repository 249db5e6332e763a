import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Credential } from '@muster/core/model/credential';
import type { RouteHost } from '@muster/core/model/route';
import type { Revision } from '@muster/core/model/unit';
import { isRestorePending } from '@muster/core/recovery/restore';
import { certificateFinder, hostOfDirectives } from '@muster/core/routes/proxy-credentials';
import { findProxyUnit } from '@muster/core/routes/proxy-unit';
import { shortList } from '@muster/core/text/first-few';
import type { CredentialRestartsBody } from '@muster/protocol/bodies';

type Loading = NonNullable<CredentialRestartsBody['proxy']>;
type Progress = Pick<Loading['machines'][number], 'state' | 'reason'>;

/**
 * Reports for each ingress machine whether its proxy has loaded a credential.
 * @param now - in ms since the epoch
 */
export function renderProxyCredentialStatus(
  snapshot: ClusterSnapshot,
  credential: Credential,
  now: number,
): Loading {
  const valueRevision = credential.modRevision;
  const unused = (reason: string): Loading => ({ valueRevision, unused: reason, machines: [] });
  if (isRestorePending(snapshot.restore)) return unused('scheduling is paused after a restore');
  const proxy = findProxyUnit(snapshot);
  if (proxy?.unit.desiredState !== 'launched') return unused('no unit with Proxy= is launched');
  if (proxy.ingressMachines.length === 0) return unused(`no machine has ${proxy.unit.name}`);
  const hosts = hostsThatUse(snapshot, credential, now);
  if (typeof hosts === 'string') return unused(hosts);
  // HAProxy gets the value only together with its hosts, whose records may be newer.
  const revision = Math.max(valueRevision, ...hosts.map(({ modRevision }) => modRevision));
  const machines = proxy.ingressMachines.map((machine) => ({
    machine,
    hostname: snapshot.machines.get(machine)?.hostname ?? null,
    ...progressOf(snapshot, machine, credential.name, revision),
  }));
  return { valueRevision, unused: null, machines };
}

/** Returns the routed hosts that use a credential, or a phrase that says why it is unused. */
function hostsThatUse(
  snapshot: ClusterSnapshot,
  credential: Credential,
  now: number,
): RouteHost[] | string {
  const { name, certificate } = credential;
  const served = [...snapshot.routes.values()].filter(({ paths }) => paths.length > 0);
  if (certificate === undefined) {
    const wanted = hostOfDirectives(name);
    const hosts = served.filter(({ host }) => host === wanted);
    return wanted !== null && hosts.length === 0 ? `no route has the host ${wanted}` : hosts;
  }
  const alone = certificateFinder(new Map([[name, credential]]), now);
  const covered = served.filter(({ host }) => alone(host) !== null);
  if (covered[0] === undefined)
    return `no route has one of its hosts (${shortList(certificate.hosts)})`;
  const chosen = certificateFinder(snapshot.credentials, now);
  const hosts = covered.filter(({ host }) => chosen(host)?.name === name);
  const { host } = covered[0];
  return hosts.length > 0
    ? hosts
    : `${host} is served with ${chosen(host)?.name} until you remove that`;
}

function progressOf(
  { machines, proxies }: ClusterSnapshot,
  machine: string,
  credential: string,
  revision: Revision,
): Progress {
  if (machines.get(machine)?.awaySince !== null)
    return { state: 'skipped', reason: 'the machine is down or away' };
  const report = proxies.get(machine);
  if (report === undefined) return { state: 'waiting', reason: 'its proxy has not started' };
  const isCurrent = report.revision >= revision;
  const refusal = report.refused.find((each) => each.credential === credential);
  if (isCurrent && refusal !== undefined) return { state: 'refused', reason: refusal.message };
  if (report.hash === null)
    return { state: 'waiting', reason: report.problem ?? 'HAProxy does not answer' };
  return isCurrent
    ? { state: 'loaded', reason: null }
    : { state: 'waiting', reason: report.problem ?? null };
}
