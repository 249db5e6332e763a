import { credentialNameProblem, isProxyCredential } from '../model/credential.ts';
import { exactHostProblem, isWildcardHost } from '../model/route.ts';
import type { Route, RouteAccessRules, TrustedProxies } from '../model/route.ts';
import { embeddedSectionPrefix } from '../quadlet/stored-text.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import { optionValues, parseSystemdBoolean } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers, parseUnitName } from '../unit-file/unit-name.ts';
import { timeSpanOptionReader } from './health-check.ts';
import { readNetworkList } from './networks.ts';
import { fleetSection, lastFleetLine, splitWords, unique } from './option-values.ts';
import type { RouteParseContext } from './route-lines.ts';

/** The options that apply to all routes of a unit. */
export const routeOptionNames = [
  'RouteAuth',
  'RouteAllow',
  'RouteRedirectFrom',
  'RouteAffinity',
  'RouteProtocol',
  'RouteTimeoutSec',
  'RouteReuse',
  'RouteErrorLimit',
  'RouteAlert',
  'RouteOnly',
] as const;

/** The options of the proxy's unit that say how it learns a client's address. */
export const trustedProxyOptionNames = ['TrustedProxies', 'ProxyProtocol'] as const;

/** Maps each of these options to the one that it needs in the same unit. */
const ownerOptions = new Map<string, string>([
  ...routeOptionNames.map((name) => [name, 'Route'] as const),
  ...trustedProxyOptionNames.map((name) => [name, 'Proxy'] as const),
]);

const maxRedirects = 20;
/** The address record of each copy repeats the networks for each route, which limits both. */
const maxNetworksInAllRoutes = 1000;

/**
 * Adds the settings to a unit's routes, and one route for each redirected host. A unit whose access
 * rules are invalid gets no routes, so that it is not served without them.
 */
export function applyRouteOptions(
  routes: readonly Route[],
  source: RouteParseContext,
): UnitFileFindings & { routes: Route[] } {
  const { file } = source;
  const problems: string[] = [];
  const has = (option: string, word: string, other: string): boolean => {
    const value = lastFleetLine(file, option) ?? other;
    if (value !== word && value !== other)
      problems.push(`${option}=${value} is not known: write ${word} or ${other}`);
    return value === word;
  };
  const span = timeSpanOptionReader((option) => lastFleetLine(file, option), problems);
  const timeoutMs = span('RouteTimeoutSec', 1000);
  const reuse = lastFleetLine(file, 'RouteReuse');
  const hasReuse = reuse === 'all' || parseSystemdBoolean(reuse ?? 'no');
  if (hasReuse === null) problems.push(`RouteReuse=${reuse} is not known: write yes, no or all`);
  const only = lastFleetLine(file, 'RouteOnly') ?? 'no';
  const isRouteOnly = parseSystemdBoolean(only);
  if (isRouteOnly === null) problems.push(`RouteOnly=${only} is neither yes nor no`);
  const settings = {
    ...(has('RouteAffinity', 'cookie', 'none') && { hasAffinity: true as const }),
    ...(has('RouteProtocol', 'h2c', 'http') && { isH2c: true as const }),
    ...(timeoutMs !== null && { timeoutMs: Math.ceil(timeoutMs) }),
    ...(hasReuse === true && { hasReuse }),
    ...(reuse === 'all' && { hasPostReuse: true as const }),
    ...(reuse !== null && hasReuse === false && { isNeverRepeated: true as const }),
    ...(isRouteOnly === true && { isRouteOnly }),
  };
  const all = [...routes, ...readRedirects(routes, source, problems)];
  const rules = readAccessRules(source, all.length);
  if (typeof rules === 'string')
    return { routes: [], problems: [rules, ...problems], warnings: [] };
  const plain = rules.auth && routes.find(({ isPlain }) => isPlain);
  const warnings = plain
    ? [`RouteAuth= lets passwords travel unencrypted to http://${plain.host}: leave out "http://"`]
    : [];
  if (settings.hasReuse && (settings.hasAffinity ?? settings.isH2c))
    warnings.push('RouteReuse= has no effect with RouteAffinity=cookie or RouteProtocol=h2c');
  return { routes: all.map((route) => ({ ...route, ...rules, ...settings })), problems, warnings };
}

/** On error, returns the problem as a sentence. */
function readAccessRules(source: RouteParseContext, routes: number): RouteAccessRules | string {
  const { file, name } = source;
  const networks = readNetworkList(file, 'RouteAllow');
  if (typeof networks === 'string') return networks;
  if (networks.length * routes > maxNetworksInAllRoutes)
    return `RouteAllow= has ${networks.length} networks for ${routes} routes, and their product can be at most ${maxNetworksInAllRoutes}: join some networks`;
  const allow = networks.length > 0 ? { allow: [networks.join(' ')] } : {};
  const line = lastFleetLine(file, 'RouteAuth');
  if (line === null) return allow;
  const credential = expandSpecifiers(line, sampleInstanceOf(name));
  if (credentialNameProblem(credential) !== null || isProxyCredential(credential))
    return 'RouteAuth= needs the name of a secret that contains an htpasswd file, as in RouteAuth=shop-users';
  const isOpen = parseUnitName(name).isTemplate && /%[inN]/.test(line);
  return isOpen ? allow : { auth: [credential], ...allow };
}

/** Each redirect is a route to the unit, so that its host is claimed and certified like others. */
function readRedirects(
  routes: readonly Route[],
  { file, name }: RouteParseContext,
  problems: string[],
): Route[] {
  const [target] = routes;
  const words = unique(optionValues(file, fleetSection, 'RouteRedirectFrom').flatMap(splitWords));
  const hosts = words.flatMap((word, index) => {
    const host = expandSpecifiers(word, sampleInstanceOf(name));
    const problem =
      exactHostProblem(host) ??
      (index === maxRedirects ? `is one too many; the maximum is ${maxRedirects} hosts` : null) ??
      (routes.some((route) => route.host === host) ? 'is also in Route=: remove it there' : null);
    if (problem !== null) problems.push(`RouteRedirectFrom=${word} ${problem}`);
    const isOpen = parseUnitName(name).isTemplate && host !== expandSpecifiers(word, name);
    return problem !== null || isOpen || index > maxRedirects ? [] : host;
  });
  if (target === undefined) return [];
  if (words.length > 0 && isWildcardHost(target.host)) {
    problems.push(
      `RouteRedirectFrom=${words[0]} would lead to the first route, which is the wildcard ${target.host}: put a route with an exact host first`,
    );
    return [];
  }
  return unique(hosts).map((host) => ({ ...target, host, path: '/', redirectTo: target.host }));
}

/** A template is validated like an instance. That has a dot, so `%i` can be a whole host. */
function sampleInstanceOf(name: string): string {
  return parseUnitName(name).isTemplate ? name.replace('@.', '@i0.i0.') : name;
}

/** Parses `RouteErrorLimit=`. On error, returns the problem as a sentence. */
export function readErrorLimit(file: UnitFile): number | undefined | string {
  const value = lastFleetLine(file, 'RouteErrorLimit');
  if (value === null) return undefined;
  if (/^\d{1,2}(?:\.\d+)? ?%$/.test(value)) return Number.parseFloat(value);
  return `RouteErrorLimit=${value} needs a percentage below 100, as in RouteErrorLimit=5%`;
}

/** Parses `RouteAlert=`. On error, returns the problem as a sentence. */
export function readRouteAlert(file: UnitFile): boolean | string {
  const value = lastFleetLine(file, 'RouteAlert') ?? 'yes';
  return parseSystemdBoolean(value) ?? `RouteAlert=${value} is neither yes nor no`;
}

/** Parses `TrustedProxies=` and `ProxyProtocol=`. On error, returns the problem as a sentence. */
export function readTrustedProxies(file: UnitFile): TrustedProxies | undefined | string {
  const networks = readNetworkList(file, 'TrustedProxies');
  if (typeof networks === 'string') return networks;
  const everybody = networks.find((network) => network.endsWith('/0'));
  if (everybody !== undefined)
    return `TrustedProxies=${everybody} would let every client choose its address: list only the networks of your load balancer or CDN`;
  const value = lastFleetLine(file, 'ProxyProtocol') ?? 'no';
  const hasProxyProtocol = parseSystemdBoolean(value);
  if (hasProxyProtocol === null) return `ProxyProtocol=${value} is neither yes nor no`;
  if (networks.length > 0) return { networks, hasProxyProtocol };
  if (!hasProxyProtocol) return undefined;
  return `ProxyProtocol=${value} needs the addresses of the load balancer: add TrustedProxies=`;
}

/** Finds options that have no effect where they are. For an access rule that is an error. */
export function strayRouteOptions(file: UnitFile): UnitFileFindings {
  const [problems, warnings] = [new Set<string>(), new Set<string>()];
  for (const { section, name, value } of file.options) {
    const owner = ownerOptions.get(name);
    if (owner === undefined || value === '' || section.startsWith(embeddedSectionPrefix)) continue;
    const isInFleet = section === fleetSection;
    if (isInFleet && (lastFleetLine(file, owner) !== null || !lastFleetLine(file, name))) continue;
    const remedy = `write it in [${fleetSection}] of the unit with ${owner}=`;
    if (name === 'RouteAuth' || name === 'RouteAllow')
      problems.add(`${name}= would protect nothing: ${remedy}`);
    else warnings.add(`${name}= has no effect: ${remedy}`);
  }
  return { problems: [...problems], warnings: [...warnings] };
}
