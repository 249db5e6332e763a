import type { BuildLine, LocalBuildRequest, LocalCancelRequest } from '@muster/protocol/bodies';
import type { ControlContext } from '../common/context.ts';
import { viewCatchUpTimeoutMs } from '../common/retry.ts';
import { drivenBuildsOf } from './driven-builds.ts';

/** musterctl waits 5 s after Ctrl-C. */
const cancelMs = 4000;

/**
 * Starts a build or attaches to it, on the server that drives it. That is the leader for a new build,
 * so that the next request finds it through any server. If the leader is absent or unreachable,
 * this server drives it.
 * @param context - must be the very object that the handler was given
 */
export async function* followBuild(
  context: ControlContext,
  local: LocalBuildRequest,
  signal: AbortSignal,
): AsyncGenerator<BuildLine> {
  const { units, peers, self, log } = context;
  const builds = drivenBuildsOf(context);
  if (builds.find(local) !== undefined) return yield* builds.follow(local, signal);

  const urls = await findDriverUrls(context);
  const { leader } = (await units.cluster()).snapshot();
  for (const machine of new Set([local.request.resume?.server, leader?.machine])) {
    if (machine === self.machineId && machine === leader?.machine) break;
    const url = urls.get(machine ?? '');
    if (machine === undefined || url === undefined) continue;
    let hasBegun = false;
    try {
      for await (const line of (await peers(machine, url)).followLocalBuild(local, signal)) {
        hasBegun = true;
        // The caller's next request is about the outputs, so this server has to know them.
        if (line.type === 'done')
          await (await units.cluster()).atLeast(line.revision, viewCatchUpTimeoutMs);
        yield line;
      }
      return;
    } catch (error) {
      if (hasBegun || signal.aborted) throw error;
      log?.warn({ machine, err: error }, 'cannot hand a build to another server');
    }
  }
  yield* builds.follow(local, signal);
}

/**
 * Cancels builds on all servers, because one that was the leader earlier may still drive some.
 * @returns their number, and the servers that have not answered
 */
export async function cancelBuilds(
  context: ControlContext,
  local: LocalCancelRequest,
): Promise<{ canceled: number; unreachable: string[] }> {
  // This comes first, because it needs no etcd.
  let canceled = await drivenBuildsOf(context).cancel(local);
  const unreachable: string[] = [];
  const signal = AbortSignal.timeout(cancelMs);
  const asking = [...(await findDriverUrls(context))].map(async ([machine, url]) => {
    try {
      const answer = await (await context.peers(machine, url)).cancelLocalBuilds(local, signal);
      canceled += answer.canceled;
    } catch {
      unreachable.push(machine);
    }
  });
  await Promise.all(asking);
  return { canceled, unreachable };
}

/** Returns the URLs of the other machines that may drive builds, by id. A worker never does. */
async function findDriverUrls({ units, access, self }: ControlContext) {
  const { leader, machines } = (await units.cluster()).snapshot();
  const holders = (await access?.registry.follow())?.holders().values();
  const ids =
    holders === undefined
      ? [leader?.machine ?? self.machineId]
      : [...holders].flatMap(({ name, role }) => (role === 'server' ? name : []));

  const urls = new Map<string, string>();
  for (const id of ids) {
    const url = id === leader?.machine ? leader.apiUrl : (machines.get(id)?.apiUrl ?? null);
    if (url !== null && id !== self.machineId) urls.set(id, url);
  }
  return urls;
}
