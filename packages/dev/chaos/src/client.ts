import { ApiError } from '@muster/client/api-error';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { Cluster } from '@muster/lab/cluster';
import type { UnitWriteRequest } from '@muster/protocol/bodies';
import { monotonicMs } from './evidence.ts';
import type { Request, RequestContent } from './evidence.ts';
import type { Clients, TimedRequest } from './plan-requests.ts';
import type { CastUnit } from './units.ts';

const answerWithinMs = 8000;

/** What all clients of a run need. */
export interface ClientOptions {
  readonly cluster: Cluster;
  readonly cast: readonly CastUnit[];
  /** machine → path of its unix socket on this system */
  readonly sockets: ReadonlyMap<number, string>;
}

/** Makes the requests of a round. @returns all requests that were made, with their results */
export async function sendRequests(
  options: ClientOptions,
  {
    clients,
    round,
    began,
    signal,
  }: {
    clients: Clients;
    round: number;
    /** When the round began. */
    began: number;
    /** After its abort, no further request is made. */
    signal: AbortSignal;
  },
): Promise<readonly Request[]> {
  const sent = clients.map(async (planned, client) => {
    const requests: Request[] = [];
    for (const [i, timed] of planned.entries()) {
      await sleepUntil(began + timed.atMs, signal);
      if (signal.aborted) break;
      requests.push(await sendRequest(options, { id: `r${round}-${client}-${i}`, round, timed }));
    }
    return requests;
  });
  return (await Promise.all(sent)).flat();
}

async function sendRequest(
  options: ClientOptions,
  { id, round, timed }: { id: string; round: number; timed: Omit<TimedRequest, 'atMs'> },
): Promise<Request> {
  const { wish, by, via } = timed;
  const askedAt = monotonicMs();
  const answer = await (wish.action === 'hand-stop'
    ? stopByHand(options, wish.unit)
    : by === 'api'
      ? callApi(options, id, timed)
      : callMusterctl(options, id, timed));
  return { id, round, wish, by, via, askedAt, answeredAt: monotonicMs(), ...answer };
}

type Answer = Pick<Request, 'outcome' | 'answer'>;

/** Stops a unit with systemctl on all machines. Errors of machines that are off are ignored. */
async function stopByHand({ cluster }: ClientOptions, unit: string): Promise<Answer> {
  const { lab, numbers } = cluster;
  const stops = [...numbers.values()].map((machine) =>
    lab.sh(machine, `systemctl stop ${unit} 2>/dev/null || true`).catch(() => ''),
  );
  await Promise.all(stops);
  return { outcome: 'nothing', answer: 'stopped by hand' };
}

async function callApi(
  { sockets, cast, cluster }: ClientOptions,
  id: string,
  { wish, via }: Pick<TimedRequest, 'wish' | 'via'>,
): Promise<Answer> {
  const endpoint = `unix:${sockets.get(via)}`;
  const api = createApiClient({ endpoint, user: id, timeoutMs: answerWithinMs });
  try {
    if ('machine' in wish) {
      const [machineId] = [...cluster.numbers].find(([, number]) => number === wish.machine) ?? [
        '',
      ];
      return { outcome: 'done', answer: await changeMachine(api, wish, machineId) };
    }
    const { units } =
      wish.action === 'destroy'
        ? await api.destroyUnits([wish.unit])
        : await api.writeUnits([unitRequest(cast, wish, id)]);
    const result = units[0]?.result ?? 'conflict';
    const isNothing = result === 'unchanged' || result === 'absent';
    // Other clients kept changing the unit, so nothing of this request is stored.
    if (result === 'conflict') return { outcome: 'refused', answer: result };
    return { outcome: isNothing ? 'nothing' : 'done', answer: result };
  } catch (error) {
    // After a 4xx nothing is stored. After a 5xx, or without an answer, the request may be stored.
    const isRefused = error instanceof ApiError && error.status < 500;
    return { outcome: isRefused ? 'refused' : 'unknown', answer: String(error) };
  }
}

type MachineRequest = Extract<RequestContent, { readonly machine: number }>;

/** @returns the answer, for people */
async function changeMachine(
  api: ApiClient,
  wish: MachineRequest,
  machineId: string,
): Promise<string> {
  switch (wish.action) {
    case 'metadata':
      await api.patchMetadata(machineId, { [wish.key]: wish.value });
      return 'set';
    case 'drain':
      return (await api.drain(machineId, {})).result;
    case 'uncordon':
      await api.uncordon(machineId);
      return 'uncordoned';
    case 'move':
      return (await api.moveUnit(wish.unit, machineId)).result;
  }
}

function unitRequest(
  cast: readonly CastUnit[],
  wish: RequestContent,
  id: string,
): UnitWriteRequest {
  if ('machine' in wish) throw new Error(`${wish.action} does not write a unit`);
  const file = cast.find(({ name }) => name === wish.unit)?.file ?? '';
  const name = wish.unit;
  switch (wish.action) {
    case 'start':
      return { name, file, desiredState: 'launched', startFailed: true, replace: true };
    case 'stop':
      return { name, file, desiredState: 'inactive', replace: true };
    case 'load':
      return { name, file, desiredState: 'loaded', replace: true };
    case 'halt':
      return { name, file, desiredState: 'loaded', stop: true, replace: true };
    case 'restart':
      return { name, restart: true };
    case 'replace':
      return { name, file: `[Unit]\nDescription=by ${id}\n${file}`, replace: true, restart: true };
    case 'roll':
      return { name, file: `[Unit]\nX-Request=${id}\n${file}`, replace: true, rolling: true };
    case 'destroy':
    case 'hand-stop':
    case 'release':
      throw new Error(`${wish.action} does not write a unit`);
  }
}

const verbs = {
  start: 'start',
  stop: 'unload',
  load: 'load',
  halt: 'stop',
  restart: 'restart',
  destroy: 'destroy',
};

/** Makes the request with musterctl, which may send several requests or none. */
async function callMusterctl(
  { cluster }: ClientOptions,
  id: string,
  { wish, via }: Pick<TimedRequest, 'wish' | 'via'>,
): Promise<Answer> {
  const verb = wish.action in verbs ? verbs[wish.action as keyof typeof verbs] : 'start';
  const unit = 'unit' in wish ? wish.unit : '';
  const args = ['--timeout', String(answerWithinMs / 1000), verb, '--no-block', unit];
  const { status, stdout, stderr } = await cluster.lab.musterctl(args, via, {
    env: { SUDO_USER: id },
  });
  return { outcome: 'unknown', answer: `${status}: ${stdout}${stderr}`.trim() };
}

/** Resolves at the time `at` of `monotonicMs`, or when the signal aborts. */
export function sleepUntil(at: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, Math.max(0, at - monotonicMs()));
    signal.addEventListener('abort', done);
    if (signal.aborted) done();
  });
}
