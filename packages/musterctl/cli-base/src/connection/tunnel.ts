import { parseEndpoint } from '@muster/client/endpoint';
import type { Endpoint } from '@muster/client/endpoint';
import type { Dialer } from '@muster/client/stream-agent';
import { shellQuote, sshHostArguments } from './ssh-arguments.ts';
import type { SshDestination, SshOptions } from './ssh-arguments.ts';
import { killSsh, SshStream } from './ssh-stream.ts';
import type { SshProcess } from './ssh-stream.ts';

export interface Tunnel {
  readonly dialer: Dialer;
  /** Ends all ssh processes of the tunnel. */
  readonly close: () => void;
}

/** An ssh host, and the URL of the server behind it. Without a URL, the request's endpoint counts. */
export interface TunnelRoute {
  readonly host: SshDestination;
  readonly url?: string;
}

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Connects to APIs through an ssh host. Each connection is an ssh process of its own. They all end
 * with this program, even if a signal ends it.
 * @param routes - are tried in turn, until one leads to a response
 */
export function openTunnel(routes: readonly TunnelRoute[], options: SshOptions): Tunnel {
  const running = new Set<SshProcess>();
  const kill = (): void => {
    for (const child of running) killSsh(child);
  };
  // node:child_process is loaded on demand, because few commands need it.
  const { spawn } = process.getBuiltinModule('node:child_process');
  // A host that is down must not hold up the next one for minutes.
  const timeout = routes.length > 1 && { sshTimeout: options.sshTimeout ?? 5 };
  const dial = (endpoint: Endpoint): SshStream => {
    // While another connection is open, ssh fails instead of asking for a password again.
    const isUnattended = options.isUnattended === true || running.size > 0;
    const starts = routes.map(({ host, url }) => (): SshProcess => {
      const to = url === undefined ? endpoint : parseEndpoint(url);
      const args = sshTunnelArguments(host, { ...options, ...timeout, isUnattended }, to);
      const child = spawn('ssh', args, { stdio: ['pipe', 'pipe', 'pipe'] });
      running.add(child);
      child.once('close', () => running.delete(child));
      return child;
    });
    return new SshStream(starts, { skipTo: endpoint.type === 'unix' ? 'HTTP/1.' : null });
  };
  const cancel = atEnd(kill);
  const close = (): void => {
    cancel();
    kill();
  };
  const via = `through ${routes.map(({ host }) => host.shown).join(' or ')}`;
  return { dialer: { via, dial }, close };
}

/** Returns the arguments for ssh to connect its standard input and output with an endpoint. */
export function sshTunnelArguments(
  tunnel: SshDestination,
  options: SshOptions,
  endpoint: Endpoint,
): string[] {
  const common = ['-T', ...sshHostArguments(tunnel, options)];
  if (endpoint.type === 'unix') {
    const command = `sh -c ${shellQuote(forwardScript)} sh ${shellQuote(endpoint.socketPath)}`;
    return [...common, '-o', 'ClearAllForwardings=yes', '--', tunnel.host, command];
  }
  const host = endpoint.host.includes(':') ? `[${endpoint.host}]` : endpoint.host;
  return [...common, '-W', `${host}:${endpoint.port}`, '--', tunnel.host];
}

/** The remote shell script. It avoids `'` and `!`, which shells quote in different ways. */
const forwardScript =
  'for p in musterctl fleetctl; do command -v $p >/dev/null 2>&1 && exec $p fd-forward "$1"; done; ' +
  'echo "there is neither musterctl nor fleetctl in PATH there" >&2; exit 127';

/**
 * Calls `kill` when this program ends, also by a signal. Otherwise ssh would run on until it
 * notices that its input is closed.
 * @returns a function that cancels this
 */
function atEnd(kill: () => void): () => void {
  const onSignal = (signal: NodeJS.Signals): void => {
    process.off(signal, onSignal);
    if (process.listenerCount(signal) > 0) return;
    kill();
    process.kill(process.pid, signal);
  };
  process.once('exit', kill);
  for (const signal of signals) process.prependListener(signal, onSignal);
  return () => {
    process.off('exit', kill);
    for (const signal of signals) process.off(signal, onSignal);
  };
}
