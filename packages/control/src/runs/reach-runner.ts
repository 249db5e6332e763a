import { ApiError, isTooOld, startRemoteExec } from '@muster/client';
import type { ApiClient, RemoteRun } from '@muster/client';
import { messageOf } from '@muster/core';
import type { ExecRequest } from '@muster/core';
import type { ControlContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { findPeerApiUrl, peerUnreachableError } from '../common/peers.ts';

export interface RemoteRunContext extends Pick<ControlContext, 'units' | 'peers' | 'runner'> {
  readonly self: { readonly machineId: string };
}

export type RemoteRunStarter = (request: ExecRequest) => Promise<RemoteRun>;

export async function peerClientOf(
  { peers, units }: RemoteRunContext,
  machine: string,
): Promise<ApiClient> {
  return peers(machine, await findPeerApiUrl(machine, units));
}

/**
 * Is stricter than `isTooOld`, because a machine that is too old is taken to have no runs. The error
 * must come from a musterd, and after a 403 the machine's OpenAPI document decides.
 */
export async function isTooOldForRuns(peer: ApiClient, error: unknown): Promise<boolean> {
  if (!(error instanceof ApiError) || !isTooOld(error)) return false;
  if (error.code !== 'forbidden') return error.code === 'no-such-path';
  return !(await peer.hasRuns().catch(() => true));
}

/**
 * Connects to a machine for one run, and starts nothing yet.
 * @param signal - ends the connection
 */
export async function connectToRunner(
  context: RemoteRunContext,
  machine: string,
  signal: AbortSignal,
): Promise<RemoteRunStarter> {
  if (machine === context.self.machineId) {
    const { runner } = context;
    if (runner === undefined)
      throw new RequestError('systemd-unavailable', 'this musterd runs no units');
    return (request) => runner.open(request);
  }
  const peer = await peerClientOf(context, machine);
  const channel = await peer.connectLocalRun(signal).catch(async (cause: unknown) => {
    if (await isTooOldForRuns(peer, cause)) {
      const message = `the musterd of machine ${machine} is too old for runs: upgrade it`;
      throw new RequestError('older-version', message);
    }
    throw peerUnreachableError(`machine ${machine} takes no run: ${messageOf(cause)}`, cause);
  });
  if (signal.aborted) channel.close();
  signal.addEventListener('abort', () => channel.close(), { once: true });
  return (request) => startRemoteExec(channel, request);
}
