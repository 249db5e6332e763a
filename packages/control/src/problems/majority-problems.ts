import {
  describeQuorum,
  forgottenServerProblem,
  isLocalEtcdStopped,
  lacksMajority,
  noMajorityEffects,
  noMajorityRemedy,
  quorumStatusOf,
} from '@muster/core/recovery/servers';
import type { SurveyedServer } from '@muster/core/recovery/servers';
import { isWantedService } from '@muster/core/status/service-impact';
import { shortList } from '@muster/core/text/first-few';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

/** Returns the servers that do not answer at all, if etcd has no majority. */
export function serversLostWithMajority({ survey }: ProblemEvidence): SurveyedServer[] {
  if (survey === undefined || !lacksMajority(quorumStatusOf(survey))) return [];
  return survey.servers.filter(
    (server) =>
      server.member?.answers === false &&
      !isLocalEtcdStopped(server) &&
      server.health?.lacksAddress !== true,
  );
}

/** A musterd that has started during the outage has surveyed only the addresses of the others. */
function identified(server: SurveyedServer, { identities = [] }: ProblemEvidence): SurveyedServer {
  if (server.machine !== null) return server;
  const holder = identities.find(
    ({ role, address, revoked }) => role === 'server' && address === server.address && !revoked,
  );
  return holder
    ? { ...server, machine: holder.name, name: holder.hostname ?? server.name }
    : server;
}

export const findSilentEtcd: ProblemFinder = (evidence) => {
  const { snapshot, survey, silentSince: since } = evidence;
  if (since === null) return [];
  const forgotten = survey && forgottenServerProblem(survey);
  if (forgotten) return { ...forgotten, since };
  const title = 'Nothing can be changed and no unit fails over, because etcd does not answer';
  const stale = 'All else is what was known last.';
  const lost = serversLostWithMajority(evidence).map((server) => identified(server, evidence));
  if (survey === undefined || lost.length === 0) {
    const remedy = 'See which of its members answer: musterctl servers';
    return { title, why: `${noMajorityEffects}\n${stale}`, remedy, since };
  }
  const isLost = (id?: string): boolean => lost.some(({ machine }) => machine === id);
  const services = [...snapshot.units.keys()].filter((unit) => {
    const assigned = [...(snapshot.assignments.get(unit)?.keys() ?? [])];
    const machines = [...assigned, snapshot.pins.get(unit)?.machine];
    return machines.some(isLost) && isWantedService(snapshot, unit);
  });
  const why = [
    `${describeQuorum(quorumStatusOf(survey))}. Unreachable: ${shortList(lost.map(({ name }) => name))}`,
    services.length > 0 &&
      `If those are off, these units are down: ${shortList(services.sort(), 8)}`,
    noMajorityEffects,
    stale,
  ];
  return { title, why: why.filter(Boolean).join('\n'), remedy: noMajorityRemedy, since };
};
