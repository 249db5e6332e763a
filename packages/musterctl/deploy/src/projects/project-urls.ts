import { escapeControls } from '@muster/core/text/printable';
import type { RoutesBody } from '@muster/protocol/bodies';

/** A URL at which a project is published. */
export interface ProjectUrl {
  readonly url: string;
  /** Why requests to it do not work yet; null if nothing is known to be wrong with the proxy. */
  readonly problem: string | null;
}

export function projectUrls(body: RoutesBody, project: string): ProjectUrl[] {
  const routes = body.routes.filter(
    (route) => route.project === project && route.wanted > 0 && route.redirectTo === undefined,
  );
  return routes.map(({ isPlain, host, path, servedBy, certificate }) => {
    const url = `${isPlain ? 'http' : 'https'}://${host}${path}`;
    if (body.proxies.length === 0) return { url, problem: 'the cluster has no proxy' };
    if (certificate?.state === 'missing')
      return { url, problem: 'it has no trusted certificate yet' };
    return { url, problem: servedBy.length === 0 ? 'no proxy serves it' : null };
  });
}

export function projectUrlLine({ url, problem }: ProjectUrl): string {
  const note = problem === null ? '' : ` (${problem}; see musterctl routes)`;
  return escapeControls(`  URL: ${url}${note}`);
}
