import { autoPort } from '../model/route.ts';
import type { Route, TrustedProxies } from '../model/route.ts';
import { hasHostNetwork } from '../quadlet/auto-port.ts';
import { quadletTypeIn, unquote } from '../quadlet/stored-text.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import { isSystemdTrue, lastOption, optionValues } from '../unit-file/parser.ts';
import { fleetSection, lastFleetLine } from './option-values.ts';
import { readRouteLines } from './route-lines.ts';
import type { RouteParseContext } from './route-lines.ts';
import {
  applyRouteOptions,
  readErrorLimit,
  readRouteAlert,
  readTrustedProxies,
  routeOptionNames,
  strayRouteOptions,
  trustedProxyOptionNames,
} from './route-options.ts';

export const routingOptionNames = [
  'Route',
  'Proxy',
  'Certificates',
  ...routeOptionNames,
  ...trustedProxyOptionNames,
] as const;

export interface UnitRouting {
  /** Absent without `Route=`. For a template, routes that depend on the instance are omitted. */
  readonly routes?: readonly Route[];
  /** `RouteErrorLimit=`, from 0 to below 100. */
  readonly errorLimitPercent?: number;
  /** Set for `RouteAlert=no`. */
  readonly expectsRouteErrors?: true;
  /** Set for `Proxy=haproxy`. `certificates` is `internal` or the URL of an ACME directory. */
  readonly proxy?: { readonly certificates: string };
  /** Set for a proxy with `TrustedProxies=`. */
  readonly trustedProxies?: TrustedProxies;
  /** Set for a unit with `Route=`, `Proxy=` or `Ports=auto`. */
  readonly hasRouting?: true;
}

const letsEncrypt = 'https://acme-v02.api.letsencrypt.org/directory';
export const letsEncryptStaging = 'https://acme-staging-v02.api.letsencrypt.org/directory';

/** Reads the routing options. Invalid ones are ignored, as a stored unit may predate them. */
export function readRouting(
  source: RouteParseContext,
  isGlobal: boolean,
): UnitFileFindings & { routing: UnitRouting } {
  const isAuto = source.resources?.hasAutoPort === true;
  const proxy = readProxy(source, isGlobal);
  const { routes, problems, warnings } = readRoutes(source);
  const trusted = typeof proxy === 'object' ? readTrustedProxies(source.file) : undefined;
  const unfit = isAuto ? autoPortProblem(source) : null;
  if (unfit !== null) problems.push(`Ports=auto ${unfit}`);
  if (typeof proxy === 'string') problems.push(proxy);
  if (typeof trusted === 'string') problems.push(trusted);
  const limit = routes === null ? undefined : readErrorLimit(source.file);
  if (typeof limit === 'string') problems.push(limit);
  const alert = routes === null || readRouteAlert(source.file);
  if (typeof alert === 'string') problems.push(alert);
  if (isAuto) warnings.push(...autoPortWarnings(source));
  const stray = strayRouteOptions(source.file);
  problems.push(...stray.problems);
  warnings.push(...stray.warnings);
  const findings = { problems, warnings };
  const trust = typeof trusted === 'object' && { trustedProxies: trusted };
  const errors = typeof limit === 'number' && { errorLimitPercent: limit };
  const expected = alert === false && { expectsRouteErrors: true as const };
  if (routes !== null)
    return { routing: { routes, ...errors, ...expected, hasRouting: true }, ...findings };
  if (typeof proxy === 'object')
    return { routing: { proxy, ...trust, hasRouting: true }, ...findings };
  return { routing: isAuto ? { hasRouting: true } : {}, ...findings };
}

/** Returns the value of `Check=` that a route implies. */
export function checkImpliedByRoute({ routes }: UnitRouting): string | undefined {
  if (routes === undefined) return undefined;
  const port = routes[0]?.port ?? autoPort;
  return port === autoPort ? 'tcp' : `tcp:${port}`;
}

function readRoutes(
  source: RouteParseContext,
): ReturnType<typeof readRouteLines> & { warnings: string[] } {
  const lines = optionValues(source.file, fleetSection, 'Route');
  const [first] = lines;
  if (first === undefined) return { routes: null, problems: [], warnings: [] };
  const unfit = routedTypeProblem(source);
  if (unfit !== null) return { routes: null, problems: [`Route=${first} ${unfit}`], warnings: [] };
  const { routes, problems } = readRouteLines(lines, source);
  if (routes === null) return { routes, problems, warnings: [] };
  const set = applyRouteOptions(routes, source);
  return { ...set, problems: [...problems, ...set.problems], warnings: [...set.warnings] };
}

function routedTypeProblem(source: RouteParseContext): string | null {
  const { file, name } = source;
  if (lastFleetLine(file, 'Proxy') !== null)
    return 'cannot be in the unit with Proxy=: move it to the unit that answers the requests';
  if (name.endsWith('.socket'))
    return "is not for a socket: move it to the service, and name the socket's port there with Ports=";
  if (quadletTypeIn(file) === 'pod')
    return 'is not for a pod: move it to the container that answers, with the port that the pod publishes';
  return typeProblem(source);
}

function typeProblem({ file, name }: RouteParseContext): string | null {
  if (!name.endsWith('.service') || (quadletTypeIn(file) ?? 'container') !== 'container')
    return 'is only for a service or a container: remove it';
  // `isOneshot` would also be true for the excerpt of a kept unit, which has no command.
  return lastOption(file, 'Service', 'Type') === 'oneshot'
    ? 'is for a service that stays up, and a oneshot ends: remove it'
    : null;
}

function autoPortProblem(source: RouteParseContext): string | null {
  const { file } = source;
  const type = quadletTypeIn(file);
  if (type === 'pod' || lastOption(file, 'Container', 'Pod') !== null)
    return 'does not work in a pod: publish a fixed port in the .pod file, as in PublishPort=8080:80';
  if (isSystemdTrue(lastOption(file, 'Service', 'PrivateNetwork')))
    return 'gives a port that nobody can reach with PrivateNetwork=yes: remove one of them';
  const isPublished = optionValues(file, 'Container', 'PublishPort').some((value) =>
    /^(?:0\.0\.0\.0:|\[::\]:)?\$\{PORT\}:[^:/\s]+(?:\/tcp)?$/.test(unquote(value)),
  );
  if (type !== 'container' || isPublished || hasHostNetwork(file)) return typeProblem(source);
  return 'gives a port that the container does not publish to other machines: write PublishPort=${PORT}:80, with the braces';
}

function autoPortWarnings({ file }: RouteParseContext): string[] {
  return optionValues(file, 'Service', 'Environment')
    .filter((value) => /(?:^|\s)["']?PORT=/.test(value))
    .slice(0, 1)
    .map((value) => `Environment=${value} does not set $PORT, because Ports=auto overrides it`);
}

/** Parses `Proxy=` and `Certificates=`. On error, returns the problem as a sentence. */
function readProxy(source: RouteParseContext, isGlobal: boolean): UnitRouting['proxy'] | string {
  const { file, name } = source;
  const kind = lastFleetLine(file, 'Proxy');
  const authority = lastFleetLine(file, 'Certificates');
  if (kind === null) {
    if (authority === null) return undefined;
    return `Certificates=${authority} holds for all routes: move it to the unit with Proxy=haproxy`;
  }
  if (kind !== 'haproxy')
    return `Proxy=${kind} is not known: the proxy's own unit has Proxy=haproxy, and a unit behind it needs only Route=`;
  if (typeProblem(source) !== null || quadletTypeIn(file) !== null || name.includes('@'))
    return "Proxy=haproxy is for one service that runs the machine's HAProxy, and is no template, container or oneshot: begin with the proxy.service that comes with muster";
  if (!isGlobal)
    return 'Proxy=haproxy needs Global=yes: add it, and choose its machines with MachineMetadata=';
  const certificates = authority === 'letsencrypt' ? letsEncrypt : (authority ?? 'internal');
  if (certificates === 'internal' || isAcmeDirectoryUrl(certificates)) return { certificates };
  return `Certificates=${certificates} names no CA: write internal, letsencrypt, or the https:// URL of an ACME directory without a password`;
}

export function isAcmeDirectoryUrl(text: string): boolean {
  return (
    /^https:\/\/[\w.:[\]-]+(?:\/[!$-~]*)?$/.test(text) && text.length <= 500 && URL.canParse(text)
  );
}
