import type { RecordCacheSnapshot } from '@muster/core/interfaces/discovery';
import {
  exactHostProblem,
  hostAsIdentifier,
  isWildcardHost,
  wildcardOfHost,
} from '@muster/core/model/route';
import type { RouteHost } from '@muster/core/model/route';

/**
 * Returns the hosts below a wildcard that it must not serve: those with routes of their own, and
 * those that another project has claimed, even without a path. An unreadable record may be either.
 */
export function hostsKeptFromWildcards({
  records,
  unreadable,
}: RecordCacheSnapshot<RouteHost>): string[] {
  const known = [...new Set([...records.keys(), ...unreadable])];
  const kept = known.filter((host) => {
    const [exact, wildcard] = [host, wildcardOfHost(host)].map((name) => records.get(name));
    if (wildcard === undefined) return unreadable.includes(wildcardOfHost(host));
    return exact?.paths.length !== 0 || exact.project !== wildcard.project;
  });
  return kept.filter((host) => !isWildcardHost(host)).sort();
}

/**
 * Returns the frontend's rules that replace `txn.host` by the identifier of its wildcard, so that
 * all later rules treat a wildcard like any other host.
 */
export function wildcardLines(hosts: readonly string[], kept: readonly string[] = []): string[] {
  return hosts.filter(isWildcardHost).flatMap((wildcard) => {
    const id = hostAsIdentifier(wildcard);
    const own = kept.filter(
      (host) => wildcardOfHost(host) === wildcard && exactHostProblem(host) === null,
    );
    const pattern = `^[a-z0-9_-]+${wildcard.slice(1).replaceAll('.', '[.]')}$`;
    const exception = own.length > 0 ? ` !exact:${id}` : '';
    return [
      ...own.map((host) => `acl exact:${id} var(txn.host) -m str ${host}`),
      `http-request set-var(txn.host) str(${id}) if { var(txn.host) -m reg '${pattern}' }${exception}`,
    ];
  });
}
