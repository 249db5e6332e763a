import type { IncomingMessage } from 'node:http';
import { sendRequest } from './transport.ts';
import type { HttpRequestSpec, TransportOptions } from './transport.ts';

interface RelayedRead extends Pick<HttpRequestSpec, 'path' | 'signal' | 'acceptEncoding'> {
  /** True if the response may never end. Other requests then do not queue behind this one. */
  readonly isStream: boolean;
}

/** Proxies a GET request. `pass` gets the raw response, even if it has an error status. */
export type GetRequestProxy = (
  read: RelayedRead,
  pass: (response: IncomingMessage) => Promise<void>,
) => Promise<void>;

export function createGetProxy(transport: TransportOptions, timeoutMs: number): GetRequestProxy {
  return ({ isStream, ...read }, pass) => {
    const limits = { responseMs: timeoutMs, silenceMs: isStream ? null : timeoutMs };
    const run = async (): Promise<void> =>
      pass(await sendRequest(transport, { method: 'GET', ...read, ...limits }));
    return isStream || transport.agent === null ? run() : transport.agent.inTurn(run);
  };
}
