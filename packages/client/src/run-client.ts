import type { Socket } from 'node:net';
import type { ExecTargetBody, ExecsStoppedBody, ForwardTargetBody } from '@muster/protocol';
import { explainMissingRoute } from './api-error.ts';
import { unitPath } from './calls.ts';
import type { RequestFunctions } from './calls.ts';
import { unreachableError } from './endpoint.ts';
import {
  collectBody,
  parseJsonResponse,
  streamResponseBody,
  throwIfError,
} from './read-response.ts';
import { ExecFrameChannel, execUpgradeHeader } from './run-channel.ts';
import { sendRequest } from './transport.ts';
import type { TransportOptions } from './transport.ts';

/** The timeout for stopping runs. It exceeds the 90 s that systemd gives a process to exit. */
const stopMs = 120_000;

export interface PortChoice {
  readonly machine?: string | undefined;
  readonly port?: number | undefined;
}

function portPath(name: string, end: string, { machine, port }: PortChoice): string {
  const path = unitPath(name, end, machine);
  return port === undefined ? path : `${path}${machine === undefined ? '?' : '&'}port=${port}`;
}

export function remoteExecClient(
  { get }: RequestFunctions,
  transport: TransportOptions,
  timeoutMs: number,
) {
  const upgrade = async (path: string, signal?: AbortSignal): Promise<Socket> => {
    const call = {
      method: 'POST',
      path,
      upgrade: execUpgradeHeader,
      silenceMs: timeoutMs,
      signal,
    };
    const response = await sendRequest(transport, call);
    if (response.statusCode === 101) return response.socket;
    await throwIfError(transport, response);
    response.destroy();
    throw unreachableError(transport.endpoint, new Error('what answers there is not musterd'));
  };
  const connect = async (path: string, signal?: AbortSignal) =>
    new ExecFrameChannel(await upgrade(path, signal));
  const stop = async <T>(path: string, silenceMs: number, signal?: AbortSignal): Promise<T> => {
    const call = { method: 'DELETE', path, silenceMs, signal };
    const body = await collectBody(streamResponseBody(transport, call));
    return parseJsonResponse<T>(transport, body.toString());
  };
  return {
    hasRuns: async () => {
      const { paths } = await get<{ readonly paths: object }>('/v1/openapi.json');
      return '/v1/local/runs' in paths;
    },
    runPlace: (name: string, machine?: string) =>
      get<ExecTargetBody>(unitPath(name, '/run-place', machine)),
    /** Returns a channel for `startRemoteExec`. Nothing is started yet. */
    connectRun: ({ unit, machine }: ExecTargetBody, signal?: AbortSignal) =>
      connect(unitPath(unit, '/runs', machine), signal),
    connectLocalRun: (signal?: AbortSignal) => connect('/v1/local/runs', signal),
    forwardPlace: (name: string, choice: PortChoice) =>
      get<ForwardTargetBody>(portPath(name, '/forward-place', choice)).catch(
        explainMissingRoute('port-forward'),
      ),
    /** Returns a channel for `forwardSocket`. The unit has accepted the connection by then. */
    connectPort: (name: string, choice: PortChoice, signal?: AbortSignal) =>
      connect(portPath(name, '/connections', choice), signal),
    connectLocalPort: ({ unit, port }: { unit: string; port: number }, signal?: AbortSignal) =>
      upgrade(`/v1/local/connections?unit=${encodeURIComponent(unit)}&port=${port}`, signal),
    stopRuns: (name: string, machine?: string) =>
      stop<ExecsStoppedBody>(unitPath(name, '/runs', machine), stopMs + timeoutMs),
    stopLocalRuns: async (unit: string, signal: AbortSignal) => {
      const path = `/v1/local/runs?unit=${encodeURIComponent(unit)}`;
      return (await stop<{ readonly units: readonly string[] }>(path, stopMs, signal)).units;
    },
  };
}
