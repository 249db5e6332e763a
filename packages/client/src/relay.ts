import type { IncomingMessage } from 'node:http';
import { send } from './transport.ts';
import type { Call, TransportOptions } from './transport.ts';

interface RelayedRead extends Pick<Call, 'path' | 'signal' | 'acceptEncoding'> {
  /** The answer may take long or never end. Other requests do not wait for its connection. */
  readonly isStream: boolean;
}

/** Makes a GET request for somebody else. `pass` gets the response as it is, even an error. */
export type Relay = (
  read: RelayedRead,
  pass: (response: IncomingMessage) => Promise<void>,
) => Promise<void>;

export function relayOver(transport: TransportOptions, timeoutMs: number): Relay {
  return ({ isStream, ...read }, pass) => {
    const limits = { answerMs: timeoutMs, silenceMs: isStream ? null : timeoutMs };
    const run = async (): Promise<void> =>
      pass(await send(transport, { method: 'GET', ...read, ...limits }));
    return isStream || transport.agent === null ? run() : transport.agent.inTurn(run);
  };
}
