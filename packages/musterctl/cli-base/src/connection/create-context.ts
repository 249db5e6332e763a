import { userInfo } from 'node:os';
import type { Command } from 'commander';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { ConnectionTarget } from '@muster/client/endpoint';
import type { ApiClientOptions } from '@muster/client/transport';
import { tryOrNull } from '@muster/core/runtime/errors';
import { caFingerprintOf } from '@muster/trust/keys';
import { UsageError } from '../args/errors.ts';
import { printData } from '../output/print-data.ts';
import type { CommandContext, Invocation } from './context.ts';
import { chooseEndpoint, localApiSocket, readTlsFiles } from './endpoint-option.ts';
import type { EndpointOptions } from './endpoint-option.ts';
import { hostNameRefresher, hostNameUse } from './host-names.ts';
import { apiTargetOfLogin, readLogin, selectedCluster } from './logins.ts';
import type { TunnelOpener } from './logins.ts';
import type { ManifestCache } from './manifest-cache.ts';
import type { SshOptions } from './ssh-arguments.ts';
import { openTunnel } from './tunnel.ts';
import type { Tunnel } from './tunnel.ts';

/**
 * The timeouts of requests for shell completion. A tunnel needs more time, because ssh logs in
 * first.
 */
const briefMs = { direct: 1000, tunnel: 3000 };

/** The options that every verb accepts. They may stand before or after the verb. */
interface GlobalOptions extends EndpointOptions, SshOptions {
  readonly timeout?: number;
  readonly asDeployer?: string;
  readonly debug?: boolean;
}

/** @param program - has the global options, once the command line is parsed */
export function createCommandContext(program: Command, given: Invocation): CommandContext {
  const { terminal } = given;
  const tunnels: Tunnel[] = [];
  let connected: ApiClient | null = null;
  let format: 'json' | 'yaml' | undefined;
  let nameUse: ReturnType<typeof hostNameUse> = null;
  program.hook('preAction', (_, verb) => {
    format = (['json', 'yaml'] as const).find((each) => each === verb.getOptionValue('output'));
    const isGiven = (name: string): boolean => verb.getOptionValueSource(name) === 'cli';
    nameUse = hostNameUse(given, verb.name(), Object.keys(verb.opts()).filter(isGiven));
  });
  const open = (options: GlobalOptions): ApiClient => {
    // Host names are fetched after the first response, so that an outage costs only one timeout.
    const readNames =
      nameUse !== null && options.isUnattended !== true ? hostNameRefresher(nameUse) : undefined;
    const openRoutes: TunnelOpener = (routes, ends) => {
      const tunnel = openTunnel(routes, options);
      if (ends === 'with-command') tunnels.push(tunnel);
      return tunnel;
    };
    const { tunnel: host } = options;
    const through = host && { dialer: openRoutes([{ host }], 'with-command').dialer };
    const target = chooseApiTarget(options, given, openRoutes);
    const trace = (text: string) => terminal.printError(`DEBUG ${target.endpoint}: ${text}`);
    const settings = {
      user: userName(given.environment),
      keepsConnections: true,
      checksVersion: true,
      ...(options.asDeployer !== undefined && { asDeployer: options.asDeployer }),
      ...(options.timeout !== undefined && { timeoutMs: options.timeout * 1000 }),
      ...(options.debug === true && { trace }),
    };
    const client = createApiClient({ ...target, ...settings, ...through }, readNames);
    const isLocal = target.endpoint.startsWith('unix:') && host === undefined;
    return isLocal ? client : withManifestCache(client, given);
  };
  return {
    ...given,
    printResult: async (data, text = () => []) => {
      if (format !== undefined) return printData(terminal, format, data);
      const lines = typeof text === 'string' ? [text] : text();
      if (lines.length > 0) terminal.print(lines.join('\n'));
    },
    printText: (line) => (format === undefined ? terminal.print(line) : undefined),
    printMessage: (...lines) => {
      for (const line of lines) terminal[format === undefined ? 'print' : 'printError'](line);
    },
    close: () => {
      for (const tunnel of tunnels.splice(0)) tunnel.close();
      connected = null;
    },
    connect: (options) =>
      options ? open(optionsOf(program, true)) : (connected ??= open(optionsOf(program))),
  };
}

/** The cache's code is loaded on demand, because most commands need no manifest. */
function withManifestCache(client: ApiClient, { environment }: Invocation): ApiClient {
  let inUse: readonly string[] = [];
  let loading: Promise<ManifestCache> | undefined;
  const cache = () =>
    (loading ??= import('./manifest-cache.ts').then(
      (loaded) => new loaded.ManifestCache(client, environment),
    ));
  return {
    ...client,
    bundles: async () => {
      const body = await client.bundles();
      inUse = body.trees.filter(({ usedBy }) => usedBy.length > 0).map(({ digest }) => digest);
      return body;
    },
    bundleManifest: async (digest, signal) => (await cache()).get(digest, inUse, signal),
    putBundle: async (manifest, ...rest) => {
      const stored = await client.putBundle(manifest, ...rest);
      (await cache()).add(manifest);
      return stored;
    },
  };
}

function optionsOf(program: Command, isBrief = false): GlobalOptions {
  const options = { ...program.opts<GlobalOptions>() };
  // --cluster overrides an endpoint or tunnel that is set in the environment.
  for (const name of options.cluster === undefined ? [] : (['endpoint', 'tunnel'] as const)) {
    if (program.getOptionValueSource(name) === 'env') delete options[name];
  }
  if (!isBrief) return options;
  const ms = options.tunnel === undefined ? briefMs.direct : briefMs.tunnel;
  return { ...options, timeout: ms / 1000, sshTimeout: ms / 1000, isUnattended: true };
}

export function userName(environment: CommandContext['environment']): string {
  const behindSudo = environment['SUDO_USER'];
  if (behindSudo !== undefined) return behindSudo;
  // A user without an entry in passwd(5) is common in containers.
  return tryOrNull(() => userInfo().username) ?? `uid-${process.getuid?.() ?? 'unknown'}`;
}

/**
 * Chooses the API to connect to. The order of precedence is: --endpoint, --cluster,
 * MUSTER_ENDPOINT, this machine's socket if accessible, the selected cluster, the user's musterd.
 * @param options - with --cluster, `endpoint` must come from the command line only
 */
function chooseApiTarget(
  options: EndpointOptions,
  context: Invocation,
  open: TunnelOpener,
): ConnectionTarget & Pick<ApiClientOptions, 'fallback' | 'dialer'> {
  const { environment, programName, terminal } = context;
  const { cluster, endpoint, tunnel } = options;
  if (cluster !== undefined) {
    if (tunnel === undefined)
      return apiTargetOfLogin(readLogin(cluster, environment), terminal, { endpoint, open });
    throw new UsageError('--cluster and --tunnel are two ways to a cluster: use one of them');
  }
  const tls = readTlsFiles(options);
  const direct = { endpoint: chooseEndpoint(options, context), ...(tls === null ? {} : { tls }) };
  if (tunnel !== undefined || programName === 'fleetctl') return direct;
  if (endpoint === undefined && localApiSocket() === null) {
    const selected = selectedCluster(environment);
    if (selected !== null)
      return apiTargetOfLogin(readLogin(selected, environment), terminal, { open });
  }
  const fallback = (fingerprint: string): ConnectionTarget | null => {
    const selected = selectedCluster(environment);
    if (selected === null) return null;
    const login = readLogin(selected, environment);
    return caFingerprintOf(login.tls.ca) === fingerprint ? apiTargetOfLogin(login, terminal) : null;
  };
  return { ...direct, fallback };
}
