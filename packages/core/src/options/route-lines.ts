import { autoPort, routeHostProblem, routePathProblem } from '../model/route.ts';
import type { Route } from '../model/route.ts';
import { quadletTypeIn, unquote } from '../quadlet/stored-text.ts';
import { firstFewSentences } from '../text/first-few.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers, parseUnitName } from '../unit-file/unit-name.ts';
import { portsDependOnInstance, enclosingPodPorts } from './health-check.ts';
import { isNonLoopbackPort } from './network-name.ts';
import type { UnitResources } from './resources.ts';

export interface RouteParseContext {
  readonly file: UnitFile;
  readonly name: string;
  readonly resources: UnitResources | null;
}

/** Routes are limited, because the address record of each copy repeats all of them. */
export const maxRoutes = 100;

/** A stand-in instance for validating templates. It has a dot, so `%i` can be a whole host. */
const anyInstance = 'i0.i0';

/**
 * Parses the values of `Route=`. Each problem begins with its line, so that users can find it.
 * @returns `routes` is null if no line is valid
 */
export function readRouteLines(
  lines: readonly string[],
  source: RouteParseContext,
): { routes: Route[] | null; problems: string[] } {
  const { isTemplate } = parseUnitName(source.name);
  const seen = new Map<string, Route>();
  const routes: Route[] = [];
  const wrong: string[] = [];
  for (const line of lines.slice(0, maxRoutes)) {
    const words = unquote(line).trim().split(/\s+/);
    const route = readRoute(words, source);
    if (typeof route === 'string') {
      wrong.push(`Route=${line} ${route}`);
      continue;
    }
    const earlier = seen.get(route.host + route.path);
    seen.set(route.host + route.path, earlier ?? route);
    if (earlier !== undefined) wrong.push(`Route=${line} ${repetition(earlier, route)}`);
    else if (!isTemplate || words[0]?.includes('%i') !== true) routes.push(route);
  }
  const extra = lines[maxRoutes];
  if (extra !== undefined)
    wrong.push(`Route=${extra} is one too many; the maximum is ${maxRoutes} routes in a unit`);
  return { routes: seen.size > 0 ? routes : null, problems: firstFewSentences(wrong, String) };
}

function repetition(earlier: Route, route: Route): string {
  return earlier.isPlain === route.isPlain
    ? 'repeats the host and path of an earlier line: remove one of them'
    : 'is there with and without http://, which decides whether port 80 redirects: remove one of the lines';
}

/** Parses one route. On error, returns the problem as a phrase. */
function readRoute(words: readonly string[], source: RouteParseContext): Route | string {
  const { name } = source;
  const { isTemplate } = parseUnitName(name);
  const [written = '', portWord, ...rest] = words;
  if (rest.length > 0 || written.includes(',') || /[.#]/.test(portWord ?? ''))
    return 'has more than a host with its path and a port: write one route in each line, as in Route=shop.example.com/api 8080';
  const instance = isTemplate ? name.replace('@.', `@${anyInstance}.`) : name;
  const expanded = expandSpecifiers(written, instance);
  const place = readPlace(expanded);
  if (typeof place === 'string') {
    if (expanded === written) return place;
    return isTemplate ? place.replaceAll(anyInstance, '%i') : `gives ${expanded}, which ${place}`;
  }
  const port = readPort(portWord && expandSpecifiers(portWord, name), source);
  return typeof port === 'string' ? port : { ...place, port };
}

function readPlace(text: string): Omit<Route, 'port'> | string {
  const [, scheme, host = '', written = '/'] = /^(?:(\w+):\/\/)?([^/]*)(\/.*)?$/s.exec(text) ?? [];
  if (scheme?.toLowerCase() === 'https') return `has HTTPS anyway: leave out "${scheme}://"`;
  if (scheme !== undefined && scheme !== 'http')
    return `cannot have "${scheme}://": leave it out for HTTPS, or write "http://"`;
  const path = written.replace(/(?<=[^/])\/$/, '');
  return hostProblem(host) ?? pathProblem(path) ?? { host, path, isPlain: scheme !== undefined };
}

function hostProblem(host: string): string | null {
  const problem = routeHostProblem(host);
  if (problem === null) return null;
  const [, port] = /^[^:]+:(\d+)$/.exec(host) ?? [];
  if (port !== undefined)
    return `has a port after a colon, but the proxy listens on 80 and 443: write the unit's port after a space, as in Route=shop.example.com ${port}`;
  const ascii = asciiHost(host);
  return ascii === null ? problem : `needs its host in lower-case ASCII: write ${ascii}`;
}

/** Returns the host in lower-case ASCII, or null if that is no valid host of a route either. */
export function asciiHost(host: string): string | null {
  const isName = /^(?:\*\.)?[\p{L}\p{M}\d.-]{1,253}$/u.test(host) && URL.canParse(`http://${host}`);
  const ascii = isName ? new URL(`http://${host}`).hostname : '';
  return routeHostProblem(ascii) === null ? ascii : null;
}

function pathProblem(path: string): string | null {
  if (path.endsWith('/*')) return 'covers everything below its path anyway: leave out "/*"';
  const [own] = /^\/\.well-known\/(?:muster|acme-challenge)(?=\/|$)/.exec(path) ?? [];
  if (own === undefined) return routePathProblem(path);
  return `is in ${own}, which the proxy answers itself: choose another path`;
}

/** Finds the backend port of a route. If `word` is undefined, that is the unit's first port. */
function readPort(word: string | undefined, source: RouteParseContext): number | string {
  const { file, name, resources } = source;
  const isAuto = resources?.hasAutoPort === true;
  if (word === undefined && isAuto) return autoPort;
  const digits = parseUnitName(name).isTemplate ? word?.replaceAll('%i', '1') : word;
  if (digits !== undefined && (!/^[1-9]\d*$/.test(digits) || Number(digits) > 65_535))
    return `has no port from 1 to 65535 after its space: leave that out for ${isAuto ? 'the port of Ports=auto' : "the unit's first port"}`;
  if (digits !== word || portsDependOnInstance(file, name)) return autoPort;
  return namedPort(word === undefined ? null : Number(word), source);
}

/** The unit must declare the port, since another unit could otherwise get its requests. */
function namedPort(
  wanted: number | null,
  { file, name, resources }: RouteParseContext,
): number | string {
  const ofPod = enclosingPodPorts(file, name);
  const claims = [...(resources?.ports ?? []), ...(ofPod ?? [])].filter(
    ({ protocol }) => protocol === 'tcp',
  );
  const port = wanted ?? claims[0]?.port;
  const matching = claims.filter((claim) => claim.port === port);
  const [claim] = matching;
  // The first port of a pod may be that of another container.
  if (ofPod !== null && (wanted === null || claim === undefined))
    return `needs the port that its pod publishes for it, as in Route=shop.example.com ${claims[0]?.port ?? 8080}`;
  if (claim !== undefined) {
    if (matching.some(isNonLoopbackPort)) return claim.port;
    return `leads to ${claim.option}, which a proxy cannot reach: remove the address there, or name another port`;
  }
  const isContainer = quadletTypeIn(file) !== null;
  if (port === undefined)
    return `needs a port, and the unit names no TCP port: add Ports=auto${isContainer ? ' and PublishPort=${PORT}:80' : ' and listen on $PORT, or add Ports=8080'}`;
  const option = isContainer ? `PublishPort=${port}:${port}` : `Ports=${port}`;
  const hasOther = claims.length > 0 || resources?.hasAutoPort === true;
  return `leads to TCP port ${port} of the machine, which the unit does not name: ${hasOther ? 'leave the port out, or ' : ''}add ${option}`;
}
