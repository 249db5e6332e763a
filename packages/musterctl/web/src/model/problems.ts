import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import type { Cluster } from './cluster.ts';
import type { DisplayStatus, Route } from './status.ts';

/* This file selects among the problems that musterd reports. It finds none of its own. */

export type Problem = ClusterProblemsBody['causes'][number];
export type Problems = Pick<ClusterProblemsBody, 'causes' | 'total'>;

/** Returns the problems that match. One that is part of another is replaced by that one. */
export function mainProblems(
  problems: Problems,
  matches: (problem: Problem) => boolean = () => true,
): Problem[] {
  const all = problems.causes;
  const keys = new Set(all.map(({ key }) => key));
  const wanted = new Set(
    all.filter(matches).map(({ key, partOf = key }) => (keys.has(partOf) ? partOf : key)),
  );
  return all.filter(({ key }) => wanted.has(key));
}

/**
 * Returns the mark of something that can be on or off, and the titles of its problems. It is green
 * only if musterd's list is complete, because a shortened one may lack its problem.
 */
export function reportedHealth(
  problems: Problems,
  isOn: boolean,
  matches: (problem: Problem) => boolean,
): { status: DisplayStatus; titles: string[] } {
  const titles = problems.causes.filter(matches).map(({ title }) => title);
  if (titles.length > 0) return { status: 'failed', titles };
  const isComplete = problems.total === problems.causes.length;
  return { status: isOn && isComplete ? 'up' : 'idle', titles };
}

/** The problems of certificates name neither units nor projects, so the route has to tell. */
export function concernsRoute({ code, key }: Problem, { host, path, certificate }: Route): boolean {
  if (code.startsWith('route-certificate-'))
    return Boolean(certificate && (certificate.state !== 'valid' || certificate.note !== null));
  return code === 'proxy-down' || key === `route-failing ${host}${path}`;
}

const commandAtEnd =
  /^(|.*?: )((?:musterctl|systemctl|journalctl|timedatectl|ufw|iptables|apt|apt-get|podman|df) .*)$/;

/** Splits a line of advice into its prose and the command that ends it, if there is one. */
export function splitCommand(line: string): { prose: string; command?: string } {
  const [, prose = line, command] = commandAtEnd.exec(line) ?? [];
  return command === undefined ? { prose } : { prose, command };
}

/** Replaces machine ids by host names, where a name is unique and safe to paste into a shell. */
export function withHostNames({ machines }: Pick<Cluster, 'machines'>, text: string): string {
  return text.replace(/\b[0-9a-f]{32}\b/g, (id) => {
    const name = machines.get(id)?.name ?? '';
    const isUnique = [...machines.values()].filter((each) => each.name === name).length === 1;
    return isUnique && /^\w[\w.-]{0,63}$/.test(name) ? name : id;
  });
}
