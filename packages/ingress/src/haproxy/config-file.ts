import { createHash } from 'node:crypto';
import { proxyCredentialPrefixes } from '@muster/core/model/credential';
import {
  defaultRouteTimeoutMs,
  hostAsIdentifier,
  isWildcardHost,
  routeHostProblem,
  routePathProblem,
  wildcardOfHost,
} from '@muster/core/model/route';
import type { RoutePath, TrustedProxies } from '@muster/core/model/route';
import type { Revision } from '@muster/core/model/unit';
import { routeKey } from '@muster/core/routes/backends';
import { hostCredentialName, hostOfDirectives } from '@muster/core/routes/proxy-credentials';
import { forwardedHeaderLines, networkAclLines, trustedConnectionLines } from './client-address.ts';
import {
  droppedPostLines,
  hasPostBackend,
  postRoutingLines,
  postRequestBackendLines,
} from './post-reuse.ts';
import {
  firstAttemptLines,
  firstAttemptSocket,
  preventsRepeats,
  repeatBackendLines,
  repeatRoutingLines,
} from './repeat.ts';
import {
  hasReuseBackend,
  noReuseAclLines,
  postBackendOf,
  reuseBackendOf,
  reuseRoutingLines,
  reuseServerLines,
} from './reuse.ts';
import {
  backendNameOf,
  backendServerName,
  backupServerNames,
  enabledServerNames,
  h2cBackupName,
  h2cServerOptions,
  refusingAddress,
  routeCondition,
  serverArguments,
  serverIdOf,
} from './tables.ts';
import type { BackendTable, BackendTables } from './tables.ts';
import { wildcardLines } from './wildcards.ts';

/** One revision of a credential that the proxy uses: a certificate, or HAProxy directives. */
export interface ProxyCredential {
  readonly name: string;
  readonly revision: Revision;
  /** The text of the directives. It is absent for a certificate, which has a file of its own. */
  readonly text?: string;
  /** As in `RouteCertificate`. */
  readonly isTemporary?: true;
}

/** One revision of a credential of `RouteAuth=`, after `parsePasswordFile`. */
export interface PasswordFile extends Omit<ProxyCredential, 'text'> {
  readonly users: readonly (readonly [name: string, hash: string])[];
  /** Why the file has no users, as a phrase. */
  readonly problem?: string;
}

export interface ProxyVirtualHost {
  readonly host: string;
  readonly paths: readonly RoutePath[];
  readonly certificate: ProxyCredential | null;
  /** The host responds with 503, as its directives, which may restrict access, are not loaded. */
  readonly isClosed: boolean;
}

/** The part of HAProxy's configuration that only a reload can change: all but the server tables. */
export interface StaticProxyConfig {
  readonly hosts: readonly ProxyVirtualHost[];
  readonly directives: readonly ProxyCredential[];
  readonly passwords?: readonly PasswordFile[];
  /** The result of `hostsKeptFromWildcards`. */
  readonly keptFromWildcards?: readonly string[];
  readonly trustedProxies?: TrustedProxies | undefined;
  readonly thumbprint: string | null;
  /** Set once the cluster is upgraded. A leader of 0.7.0 does not store `isNeverRepeated`. */
  readonly repeatsGets?: true;
  /** True while a new proxy has not yet loaded all its credentials. It then reports "not ready". */
  readonly isPartial: boolean;
}

/** The settings in HAProxy's configuration that depend on the machine. */
export interface ProxyMachineSettings {
  /** The directory of the certificate files and of their `crt-list`. */
  readonly certificates: string;
  /** The directory of HAProxy's sockets. */
  readonly runtime: string;
  readonly addresses: readonly string[];
  readonly httpPort: number;
  readonly httpsPort: number;
}

const anySite: ProxyMachineSettings = {
  certificates: '',
  runtime: '',
  addresses: [''],
  httpPort: 0,
  httpsPort: 0,
};

/** Caches the hashes, because the file is rendered again whenever a backend server changes. */
const hashes = new WeakMap<StaticProxyConfig, string>();

/** Hashes the rendered structure, so the hash also changes if a new musterd renders other lines. */
export function proxyConfigHash(structure: StaticProxyConfig): string {
  const hash = hashes.get(structure) ?? digest(renderHaproxyConfig(structure, {}, anySite, ''));
  hashes.set(structure, hash);
  return hash;
}

/** Each revision gets its own file, so that a new one leaves the current configuration intact. */
export function certificateFileName({ name, revision }: ProxyCredential): string {
  return `${digest(name)}-${revision}.pem`;
}

/** Returns HAProxy's `crt-list`. It names each host, so the names in a certificate are ignored. */
export function renderCrtList(structure: StaticProxyConfig): { file: string; text: string } {
  const hosts = validHosts(structure);
  const owns = hosts.filter(({ certificate }) =>
    certificate?.name.startsWith(proxyCredentialPrefixes.own),
  );
  const lines = hosts.map(({ host, certificate }) => {
    if (certificate === null) return '';
    // HAProxy prefers a wildcard's EC key to the RSA key of an exact host, unless that is excluded.
    const excluded = (isWildcardHost(host) ? owns : [])
      .filter((each) => each.certificate?.name !== certificate.name)
      .flatMap((each) => (wildcardOfHost(each.host) === host ? ` !${each.host}` : []));
    return `${certificateFileName(certificate)} ${host}${excluded.join('')}\n`;
  });
  const text = lines.join('');
  return { file: `${digest(text)}.list`, text };
}

/**
 * Returns the backends whose directives have a health check or servers. Their instances keep
 * HAProxy's defaults: it would run the operator's check in place of a connection check, and their
 * weight would change the share of the operator's servers.
 */
export function customBackends({ hosts, directives }: StaticProxyConfig): string[] {
  const names = new Set(
    directives.filter(({ text = '' }) => ownCheckOrServer.test(text)).map(({ name }) => name),
  );
  return hosts
    .filter(({ host }) => names.has(hostCredentialName('directives', host)))
    .flatMap(({ host, paths }) => paths.map(({ path }) => backendNameOf(routeKey({ host, path }))));
}

const ownCheckOrServer = /^[ \t]*(?:option[ \t]+\S*(?:chk|check)|server(?:-template)?)(?:\s|$)/m;

function digest(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 24);
}

/** Drops invalid hosts and paths, so that no data from etcd can inject configuration syntax. */
function validHosts({ hosts }: StaticProxyConfig): ProxyVirtualHost[] {
  return hosts
    .filter(({ host }) => routeHostProblem(host) === null)
    .map((served) => ({ ...served, paths: longestFirst(served.paths) }));
}

function longestFirst(paths: readonly RoutePath[]): RoutePath[] {
  return [...new Map(paths.map((each) => [each.path, each])).values()]
    .filter(({ path }) => routePathProblem(path) === null)
    .sort((a, b) => b.path.length - a.path.length);
}

export function renderHaproxyConfig(
  structure: StaticProxyConfig,
  tables: BackendTables,
  site: ProxyMachineSettings,
  hash = proxyConfigHash(structure),
): string {
  const hosts = validHosts(structure);
  const own = new Map(
    structure.directives.map(({ name, text = '' }) => [
      hostOfDirectives(name) ?? name.slice(proxyCredentialPrefixes.directives.length),
      text,
    ]),
  );
  const served = new Set(hosts.map(({ host }) => host));
  const unused = [...own.keys()].filter(
    (host) => !served.has(host) && routeHostProblem(host) === null,
  );
  const passwords = (structure.passwords ?? []).filter(({ users }) => users.length > 0);
  const guarded = hosts.filter(({ host, isClosed }) => isClosed || own.has(host));
  const shared = {
    tables,
    passwords,
    targets: redirectTargets(hosts),
    guarded: new Set(guarded.map(({ host }) => host)),
    limit: connectionLimit(own),
    runtime: site.runtime,
  };
  return [
    section('global', [
      `description ${hash}`,
      // Omit the default if the operator sets maxconn, because HAProxy keeps the first such line.
      ownLimit(own) === undefined && `maxconn ${maxConnections}`,
      'hard-stop-after 24h',
      `stats socket '${site.runtime}/admin.sock' mode 600 level admin`,
      `crt-base '${site.certificates}'`,
      'log stdout format short daemon',
      own.get('global'),
    ]),
    section('defaults', defaults),
    section('frontend entry', [
      // Keep-alive here lets the directives of a host enable keep-alive to its backend servers.
      'option http-keep-alive',
      ...binds(structure, site),
      ...trustedConnectionLines(structure.trustedProxies),
      ...ownPaths(structure),
      `acl relayed so_name newest ${firstAttemptSocket}`,
      ...firstAttemptLines(),
      ...closeAfterRefusedUpload,
      ...(structure.trustedProxies ? forwardedHeaderLines() : []),
      ...routing(hosts, own, structure),
    ]),
    relay('newest', site),
    relay('newest-grpc', site, h2cServerOptions),
    section('backend repeat', repeatBackendLines(site.runtime)),
    // An old worker still needs this after the last route has lost `RouteReuse=all`.
    section('frontend dropped-posts', droppedPostLines(site.runtime)),
    ...passwords.map(userList),
    section('backend unknown', [answer(404, 'No route has this host and path.')]),
    ...hosts.flatMap((each) => backends(each, shared, own.get(each.host))),
    // These backends get no requests. They make HAProxy check directives before their host exists.
    ...unused.map((host) => section(`backend unused:${hostAsIdentifier(host)}`, [own.get(host)])),
    `${own.get('sections') ?? ''}\n`,
  ].join('\n');
}

/** This backend only relays to the frontend, which logs the request and applies its timeouts. */
function relay(name: string, site: ProxyMachineSettings, options = ''): string {
  return section(`backend ${name}`, [
    'http-request set-log-level silent',
    'timeout server 24d',
    `server newest '${site.runtime}/newest.sock' send-proxy-v2 ${options}`.trim(),
  ]);
}

function userList({ name, users }: PasswordFile): string {
  const lines = users.map(([user, hash]) => `user ${user} password '${hash}'`);
  return section(`userlist ${digest(name)}`, lines);
}

const maxConnections = 9000;

function connectionLimit(directives: ReadonlyMap<string, string>): number {
  return Number(ownLimit(directives)) || maxConnections;
}

function ownLimit(directives: ReadonlyMap<string, string>): string | undefined {
  return /^[ \t]*maxconn[ \t]+(\S+)/m.exec(directives.get('global') ?? '')?.[1];
}

type Line = string | false | undefined;

function section(head: string, lines: readonly Line[]): string {
  return `${[head, ...lines.filter(Boolean)].join('\n  ')}\n`;
}

function answer(status: number, text: string): string {
  return `http-request return status ${status} content-type text/plain string "${text}\\n"`;
}

/** HAProxy warns of rules that follow a final one without a condition. */
const always = 'if TRUE';

const unavailablePage = [
  '<!doctype html><html lang="en"><meta charset="utf-8">',
  '<meta name="viewport" content="width=device-width"><title>Temporarily unavailable</title>',
  '<style>html{color-scheme:light dark}',
  'body{font:1.1rem/1.5 system-ui,sans-serif;max-width:32rem;margin:20vh auto;padding:0 1rem}</style>',
  '<h1>Temporarily unavailable</h1>',
  '<p>This site cannot answer right now. Please try again in a moment.</p><p><small>Error 503</small></p></html>',
].join('');

const defaults = [
  'mode http',
  'log global',
  'option httplog',
  'option dontlognull',
  'balance roundrobin',
  // Without this, `balance source` in a directive would make HAProxy refuse `add server`.
  'hash-type consistent',
  'option idle-close-on-response',
  // With one backend connection per request, /proc/net/tcp shows which requests are in flight.
  'option http-server-close',
  'option redispatch 1',
  'retry-on conn-failure',
  // The product of these two settings is `noBackendTimeoutMs`.
  'retries 120',
  'timeout connect 500ms',
  'timeout http-request 10s',
  'timeout http-keep-alive 75s',
  'timeout client 5m',
  `timeout server ${defaultRouteTimeoutMs}ms`,
  'timeout tunnel 1h',
  'option srvtcpka',
  'srvtcpka-idle 10s',
  'srvtcpka-intvl 3s',
  'srvtcpka-cnt 3',
  // A client that is turned away must not keep its connection, which another host may need.
  `http-error status 503 content-type text/html string '${unavailablePage}' hdr cache-control no-store hdr retry-after 10 hdr connection close`,
];

/**
 * After a response that came before the end of an upload, HAProxy 3.0 sometimes reads the next
 * request of that connection and never answers it. A small body arrives whole, so it is exempt.
 */
const closeAfterRefusedUpload = [
  'http-request set-var(txn.large_upload) bool(1) if { req.hdr_val(content-length) gt 8192 } || { req.fhdr(transfer-encoding) -m found }',
  'http-after-response set-header connection close if { var(txn.large_upload) -m found } { status ge 300 }',
];

function binds(structure: StaticProxyConfig, site: ProxyMachineSettings): Line[] {
  const bind = (port: number): string =>
    `bind ${site.addresses.map((address) => `${address}:${port}`).join(',')} v6only`;
  const { file, text } = renderCrtList(structure);
  return [
    bind(site.httpPort),
    text !== '' &&
      `${bind(site.httpsPort)} ssl crt-list '${site.certificates}/${file}' strict-sni alpn h2,http/1.1`,
    ...['newest', firstAttemptSocket].map(
      (name) => `bind '${site.runtime}/${name}.sock' mode 600 accept-proxy name ${name}`,
    ),
  ];
}

function ownPaths({ thumbprint, isPartial }: StaticProxyConfig): Line[] {
  return [
    'acl leaving str(yes) -u 1 -m str',
    'monitor-uri /.well-known/muster/ready',
    `monitor fail if ${isPartial ? 'TRUE' : 'leaving || { var(proc.cut_off) -m bool }'}`,
    // Clients give up their kept connections while the proxy still accepts new ones.
    'http-after-response set-header connection close if leaving !{ status 101 }',
    'acl alive path /.well-known/muster/alive',
    'http-request set-log-level silent if alive',
    'http-request return status 200 if alive',
    /^[\w-]+$/.test(thumbprint ?? '') &&
      `http-request return status 200 content-type text/plain lf-string "%[path,field(4,/)].${thumbprint}" if { path_reg '^/[.]well-known/acme-challenge/[A-Za-z0-9_-]+$' }`,
  ];
}

/**
 * Makes POSTs and similar requests pass through the frontend a second time, on a new connection. If
 * a copy closes without a response, HAProxy 2 closes a client's reused connection too, and the
 * client repeats its POST; on a new connection it responds with 502 instead. Hosts whose directives
 * read the client's connection are exempt, because those would no longer work.
 * @param reuse - the rules of `RouteReuse=all`, which take precedence. They go in the middle, because
 * HAProxy warns of an `http-request` rule after a `use_backend` rule.
 */
function relayOfPosts(
  hosts: readonly ProxyVirtualHost[],
  directives: ReadonlyMap<string, string>,
  reuse: readonly string[],
): Line[] {
  const direct = [...directives]
    .filter(([host]) => routeHostProblem(host) === null)
    .filter(([, text]) => /\b(?:ssl_[cf]|fc_|so_)|%(?:ssl|ft)/.test(text))
    .map(([host]) => `http-request set-var(txn.direct) bool(1) if ${routeCondition(host, '/')}`);
  // The relay may lose a response that comes before the end of the upload, as a 401 does.
  const challenged = hosts.flatMap(({ host, paths }) =>
    paths
      .filter(({ auth }) => auth !== undefined)
      .map(
        ({ path }) =>
          `http-request set-var(txn.direct) bool(1) if ${routeCondition(host, '/')} { path_beg ${path} } !{ req.fhdr(authorization) -m found }`,
      ),
  );
  // A relayed request needs a second connection, so relay only while half of them are free.
  const hasRoom = `{ fe_conn lt ${Math.floor(connectionLimit(directives) / 2)} }`;
  return [
    ...direct,
    '.if version_before(3.0)',
    ...challenged,
    '.endif',
    ...reuse,
    '.if version_before(3.0)',
    `use_backend newest if !METH_GET !METH_OPTIONS !grpc !relayed !leaving ${hasRoom} !{ var(txn.direct) -m found }`,
    '.endif',
  ];
}

function routing(
  hosts: readonly ProxyVirtualHost[],
  directives: ReadonlyMap<string, string>,
  { keptFromWildcards, repeatsGets }: StaticProxyConfig,
): Line[] {
  const limit = connectionLimit(directives);
  return [
    "acl grpc req.fhdr(content-type) -m reg '^application/grpc($|[+;])'",
    'http-request del-header x-forwarded- -m beg unless relayed',
    'http-request del-header Forwarded',
    'http-request del-header X-Real-IP',
    'http-request set-header X-Forwarded-For %[src]',
    'http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)] unless relayed',
    'http-request set-header X-Forwarded-Proto %[var(txn.scheme)] if { var(txn.scheme) -m found }',
    'http-request set-var(txn.host) req.fhdr(host),field(1,:),rtrim(.),lower',
    ...wildcardLines(
      hosts.map(({ host }) => host),
      keptFromWildcards,
    ),
    // Convert `GET http://host/path` to `GET /path`, because many backends reject absolute URLs.
    'http-request set-uri %[pathq] if !grpc !{ url_beg / } { path_beg / }',
    ...relayOfPosts(hosts, directives, postRoutingLines(hosts, directives, limit)),
    // After a reload, the old HAProxy process relays to the new one, as its servers are frozen.
    'use_backend newest-grpc if { stopping } !leaving grpc',
    'use_backend newest if { stopping } !leaving',
    ...noReuseAclLines(limit),
    ...hosts.flatMap(({ host, paths }) =>
      paths.flatMap((route) => {
        const { path } = route;
        const name = backendNameOf(routeKey({ host, path }));
        const matches = routeCondition(host, path);
        const reuses = hasReuseBackend(route, directives.get(host));
        const repeats = repeatsGets && !preventsRepeats(directives.get(host));
        return [
          ...(reuses ? reuseRoutingLines(name, matches, limit) : []),
          ...(repeats ? repeatRoutingLines(route, name, matches, limit) : []),
          path !== '/' && `use_backend ${name} if ${matches}`,
        ];
      }),
    ),
    'use_backend host:%[var(txn.host)]',
    'default_backend unknown',
  ];
}

/** Returns the hosts that can take visitors. Until its target can, a redirected host is served. */
function redirectTargets(hosts: readonly ProxyVirtualHost[]): Set<string> {
  const usable = hosts.filter(
    (each) => hasTrustedCertificate(each) || each.paths.every(({ isPlain }) => isPlain),
  );
  return new Set(usable.map(({ host }) => host));
}

/** Visitors of a site that works are not sent to a temporary certificate, which browsers refuse. */
function hasTrustedCertificate({ certificate }: ProxyVirtualHost): boolean {
  return certificate !== null && certificate.isTemporary !== true;
}

interface BackendContext {
  readonly targets: ReadonlySet<string>;
  /** The hosts with directives, which may restrict access. */
  readonly guarded: ReadonlySet<string>;
  readonly tables: BackendTables;
  /** The password files that have users. */
  readonly passwords: readonly PasswordFile[];
  /** HAProxy's `maxconn`. */
  readonly limit: number;
  readonly runtime: string;
}

function backends(served: ProxyVirtualHost, context: BackendContext, directives = ''): string[] {
  const { host, paths, certificate, isClosed } = served;
  const withoutTls =
    certificate === null
      ? answer(503, 'This host has no certificate yet.')
      : 'http-request redirect scheme https code 308';
  const isCustom = ownCheckOrServer.test(directives);
  return paths.flatMap((route) => {
    const { path, wasPlain = false, redirectTo = '', timeoutMs } = route;
    const isPlain = route.isPlain || (wasPlain && !hasTrustedCertificate(served));
    const name = backendNameOf(routeKey({ host, path }));
    const table = context.tables[name];
    // A host without directives must not serve the pages of a target that has some.
    const mustRedirect = directives === '' && context.guarded.has(redirectTo);
    const isRedirected = mustRedirect || context.targets.has(redirectTo);
    const rules = [
      ...(isRedirected ? redirect(redirectTo, route.isPlain) : []),
      !isPlain && `${withoutTls} unless { req.hdr(x-forwarded-proto) -m str https }`,
      isClosed && `${answer(503, 'The directives of this host are not loaded.')} ${always}`,
      ...fairShare(context.limit),
      ...accessLines(route, context.passwords),
      timeoutMs !== undefined && `timeout server ${timeoutMs}ms`,
      ...(route.hasAffinity && !ownCookie.test(directives) ? affinity(name, isPlain) : []),
      // Without this, a check of a dead machine would hang for a whole interval.
      !isCustom && 'timeout check 1s',
    ];
    const main = section(`backend ${name}`, [
      ...rules,
      ...serverLines(table, isCustom),
      ...backupLines(table, route.hasAffinity === true || ownCookie.test(directives)),
      directives && withDynamicCookie(directives, host),
    ]);
    if (!hasReuseBackend(route, directives)) return main;
    const servers = reuseServerLines(name, digest(name), context.runtime);
    const gets = section(`backend ${reuseBackendOf(name)}`, [...rules, ...servers, directives]);
    if (!hasPostBackend(route, directives)) return [main, gets];
    const postServers = postRequestBackendLines(name, digest(name), context.runtime);
    const posts = section(`backend ${postBackendOf(name)}`, [...rules, ...postServers, directives]);
    return [main, gets, posts];
  });
}

/**
 * Keeps the last fifth of the connections for routes that use few, so that a hanging application
 * cannot block the others. `be_conn` also counts requests that share a connection of HTTP/2.
 */
function fairShare(limit: number): string[] {
  const over = (counter: string, percent: number): string =>
    `{ ${counter} gt ${Math.ceil((limit * percent) / 100)} }`;
  return [
    // This step is for applications with many routes, and for HTTP/2, which stays open after a 503.
    `http-request reject if ${over('be_conn', 0.5)} ${over('fe_conn(entry)', 90)}`,
    `http-request deny deny_status 503 if ${over('be_conn', 5)} ${over('fe_conn(entry)', 80)} || ${over('be_conn', 80)}`,
  ];
}

function serverLines(table: BackendTable | undefined, isCustom: boolean): string[] {
  const names = [...enabledServerNames(table)].filter((name) => !backupServerNames.includes(name));
  const ids = new Set<number>();
  return names.map((name) => {
    // HAProxy refuses a file in which an id repeats.
    const id = ids.size < ids.add(serverIdOf(name)).size ? ` id ${serverIdOf(name)}` : '';
    return `server ${name} ${serverArguments(name, isCustom)}${id}`;
  });
}

function backupLines(table: BackendTable | undefined, hasCookies: boolean): string[] {
  const address = backendServerName(table?.fallback ?? refusingAddress);
  const enabled = enabledServerNames(table);
  return backupServerNames.map((name) => {
    // The address changes at run time, so no connection may be pooled.
    const options = name === h2cBackupName ? h2cServerOptions : 'pool-max-conn 0';
    // No visitor may stick to the fallback. Clients drop the space, so this cookie never matches.
    const cookie = hasCookies ? ` cookie '${name} '` : '';
    return `server ${name} ${address} backup ${options}${cookie}${enabled.has(name) ? '' : ' disabled'}`;
  });
}

function redirect(host: string, isPlain: boolean): string[] {
  return [
    `http-request redirect prefix ${isPlain ? '' : 'https:'}//${host} code 308 ${always}`,
    // Browsers would otherwise remember the redirect for ever, even after an undo.
    'http-after-response set-header cache-control max-age=3600',
  ];
}

function accessLines({ allow = [], auth = [] }: RoutePath, files: readonly PasswordFile[]): Line[] {
  return [
    ...allow.flatMap((networks, index) => [
      ...networkAclLines(`route-allow-${index}`, networks.split(' ')),
      `http-request deny unless route-allow-${index}`,
    ]),
    ...auth.map((name) =>
      files.some((file) => file.name === name)
        ? `http-request auth realm Restricted unless { http_auth(${digest(name)}) }`
        : `${answer(503, 'The passwords of this route are not loaded.')} ${always}`,
    ),
  ];
}

/** The cookie's value follows from a server's address, so that all proxies understand it. */
function affinity(backend: string, isPlain: boolean): string[] {
  return [
    `cookie muster-${digest(backend).slice(0, 8)} insert indirect nocache dynamic httponly${isPlain ? '' : ' secure'}`,
    `dynamic-cookie-key ${backend}`,
    // Many clients outside of browsers keep no cookies. They stay with an instance by their address.
    'balance source',
  ];
}

const ownCookie = /^[ \t]*cookie[ \t]/m;

/** Makes an operator's `cookie` dynamic, because servers added at run time have no cookie value. */
function withDynamicCookie(directives: string, host: string): string {
  if (!ownCookie.test(directives)) return directives;
  const text = directives.replace(/^[ \t]*cookie[ \t]+\S+(?=\s|$)(?!.*\sdynamic\b)/m, '$& dynamic');
  return /^[ \t]*dynamic-cookie-key\s/m.test(text) ? text : `${text}\ndynamic-cookie-key ${host}`;
}
