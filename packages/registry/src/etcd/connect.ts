import { Duplex } from 'node:stream';
import { ExponentialBackoff, handleWhen, noop, retry } from 'cockatiel';
import type { IPolicy } from 'cockatiel';
import { Etcd3, GRPCResourceExhastedError, isRecoverableError } from 'etcd3';
import type { IOptions } from 'etcd3';
import { realTimer, withTimeout } from '@muster/core/runtime/timeout';
import { isAuthRevisionOutdated, TransportError } from './etcd-errors.ts';
import { MemberTimeouts } from './member-timeouts.ts';
import { withRawMessages } from './raw-calls.ts';
import { printLongsWithBigInt } from './long-strings.ts';
import { disableSniForIps } from './server-names.ts';

/** Certificates in PEM. `cert` and `key` belong to the client; set both or neither. */
export interface EtcdTls {
  readonly ca: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
  /** The DNS name that a member's certificate must have. Defaults to the endpoint's host. */
  readonly serverName?: string;
}

/**
 * Returns a client of one member. It connects with its first call. With several members, etcd3
 * would send each call to a random one, also to one that is dead.
 * @param generation - a new number gives the client its own connection, because gRPC shares
 * connections between clients with equal options
 */
export function connectEtcdMember(
  endpoint: string,
  tls: EtcdTls | undefined,
  generation: number,
  timeouts = new MemberTimeouts(),
): Etcd3 {
  printLongsWithBigInt();
  const client = new Etcd3({
    hosts: endpoint,
    ...(tls === undefined ? {} : { credentials: credentials(tls) }),
    grpcOptions: {
      'grpc.primary_user_agent': `muster/${generation}`,
      // etcd closes connections that ping more often than every 5 s.
      'grpc.keepalive_time_ms': 6000,
      // A slow etcd must not lose its connections, because new handshakes would slow it further.
      'grpc.keepalive_timeout_ms': 5000,
      'grpc.keepalive_permit_without_calls': 0,
      'grpc.initial_reconnect_backoff_ms': 100,
      'grpc.max_reconnect_backoff_ms': 1000,
      'grpc.max_receive_message_length': 64 << 20,
      'grpc-node.flow_control_window': 1 << 20,
      // etcd is never behind a proxy, even if http_proxy is set.
      'grpc.enable_http_proxy': 0,
      // channelz keeps statistics of each call, which muster does not use.
      'grpc.enable_channelz': 0,
      // A firewall may forget the idle connection to a member that is not in use.
      'grpc.client_idle_timeout_ms': 60_000,
      ...(tls?.serverName !== undefined && { 'grpc.ssl_target_name_override': tls.serverName }),
      callInvocationTransformer: withRawMessages,
    },
    defaultCallOptions: (context) =>
      context.isStream ? {} : { deadline: Date.now() + timeouts.callMs },
    faultHandling: {
      // etcd3's default circuit breaker would refuse all calls for 5 s, even if etcd is back.
      host: () => keepConnection,
      global: retry(handleWhen(isAuthRevisionOutdated), {
        maxAttempts: 2,
        backoff: new ExponentialBackoff({ initialDelay: 50, maxDelay: 500 }),
      }),
    },
  });
  if (endpoint.startsWith('https:')) disableSniForIps(client);
  return client;
}

/**
 * Hides those errors from etcd3 for which it would drop the connection, with all other calls and
 * watches. A single timeout or a full etcd would be enough for that.
 */
const keepConnection: IPolicy = {
  _altReturn: noop._altReturn,
  onSuccess: noop.onSuccess,
  onFailure: noop.onFailure,
  execute: async (act, signal) => {
    try {
      return await noop.execute(act, signal);
    } catch (cause) {
      if (!(cause instanceof Error) || !isRecoverableError(cause)) throw cause;
      if (cause instanceof GRPCResourceExhastedError) throw new Error(cause.message, { cause });
      throw new TransportError(cause.message, { cause });
    }
  },
};

function credentials({ ca, cert, key }: EtcdTls): NonNullable<IOptions['credentials']> {
  return {
    rootCertificate: ca,
    ...(cert === undefined ? {} : { certChain: cert }),
    ...(key === undefined ? {} : { privateKey: key }),
  };
}

/** Rejects if the call has no response after `ms`. Changes of the wall clock have no effect. */
export async function rejectAfter<T>(ms: number, call: Promise<T>): Promise<T> {
  // The wrapper tells a result of null from a timeout.
  const wrapped = call.then((value) => ({ value }));
  const response = await withTimeout(wrapped, ms, realTimer);
  if (response === null) throw new Error(`no answer for ${Math.round(ms)} ms`);
  return response.value;
}

/**
 * Removes etcd3's error listener from a new stream, because it would drop the connection with all
 * its calls and watches.
 * @throws {Error} if the stream does not have exactly that one listener
 */
export function removeEtcd3ErrorListener(stream: object): asserts stream is Duplex {
  if (!(stream instanceof Duplex) || stream.listenerCount('error') !== 1)
    throw new Error('this version of etcd3 handles the errors of a stream in another way');
  stream.removeAllListeners('error');
}
