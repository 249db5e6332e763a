import { isTooOld } from '@muster/client';
import { compileGlob, forEachLimited, messageOf, NotFoundError, withTimeout } from '@muster/core';
import type { ClusterSnapshot, Machine, UsageSample } from '@muster/core';
import type { UsageBody, UsageQuery } from '@muster/protocol';
import { quoted } from '@muster/protocol/schemas/quoted';
import { usageCountersResponse } from '@muster/protocol/schemas/use-schemas';
import type { ApiContext } from '../http/context.ts';
import { HttpError } from '../http/http-error.ts';
import { getFromPeer } from '../http/peers.ts';
import type { PeerContext } from '../http/peers.ts';
import { matchesSchema } from '../v1/check-body.ts';

type Requester = PeerContext & Pick<ApiContext, 'clock' | 'self' | 'meter'>;
type Gap = Omit<UsageBody['missing'][number], 'machine'>;

const machinesAtOnce = 32;
const silenceMs = 3000;
/** No machine is asked after this time, so that the response comes before the client's timeout. */
const roundMs = 15_000;
/** This is enough for 10,000 units. */
const maxAnswerBytes = 2 * 1024 ** 2;

const silent: Gap = { code: 'silent', why: `does not answer within ${silenceMs / 1000} s` };
const notAsked: Gap = { code: 'not-asked', why: 'was not asked, because the others took too long' };
const failed = (why: string): Gap => ({ code: 'failed', why });

export async function localUsageSample({ meter, clock }: Requester): Promise<UsageSample> {
  return meter?.sample() ?? { at: clock.monotonic(), units: [] };
}

/**
 * Polls machines for the resource counters of their units. Those that fail go into `missing`.
 * @throws {HttpError} 403 on a worker, which may not call other machines
 */
export async function collectUsage(
  chosen: readonly UsageSourceMachine[],
  requester: Requester,
  signal: AbortSignal,
): Promise<UsageBody> {
  const machines: UsageBody['machines'][number][] = [];
  const missing: UsageBody['missing'][number][] = [];
  const deadline = requester.clock.monotonic() + roundMs;
  await forEachLimited(chosen, machinesAtOnce, async (next) => {
    const isOver = signal.aborted || requester.clock.monotonic() > deadline;
    const answer = isOver ? notAsked : await askInTime(next, requester);
    const { machine } = next;
    if ('code' in answer) missing.push({ machine, ...answer });
    else {
      const units = answer.units.filter(({ unit }) => next.units.has(unit));
      machines.push({ machine, at: answer.at, units });
    }
  });
  for (const list of [machines, missing]) list.sort((a, b) => (a.machine < b.machine ? -1 : 1));
  return { machines, missing };
}

async function askInTime(
  chosen: UsageSourceMachine,
  requester: Requester,
): Promise<UsageSample | Gap> {
  const late = new AbortController();
  try {
    const answer = await withTimeout(
      ask(chosen, requester, late.signal),
      silenceMs,
      requester.clock,
    );
    if (answer === null) late.abort();
    return answer ?? silent;
  } catch (error) {
    if (error instanceof HttpError && error.code === 'forbidden') throw error;
    const cause = error instanceof HttpError ? (error.cause ?? error) : error;
    return failed(`gives no figures: ${messageOf(cause)}`);
  }
}

async function ask(
  { machine, presence }: UsageSourceMachine,
  requester: Requester,
  signal: AbortSignal,
): Promise<UsageSample | Gap> {
  if (machine === requester.self.machineId) return localUsageSample(requester);
  if (presence === undefined) return { code: 'absent', why: 'is absent' };
  const { apiUrl } = presence;
  if (apiUrl === null) return failed('has no API that other machines can reach');
  // `top` asks every machine again and again, so these connections are kept.
  const call = { machine, apiUrl, path: '/v1/local/counters', signal, usesPool: true };
  const { status, body } = await getFromPeer(requester, call);
  const pieces: Uint8Array[] = [];
  let size = 0;
  for await (const piece of body) {
    size += piece.length;
    if (size > maxAnswerBytes) return failed('gives an answer that is too long');
    pieces.push(piece);
  }
  // A 403 may also be a refusal of this server, so it is reported with its status.
  if (isTooOld({ status }) && status !== 403)
    return { code: 'too-old', why: 'has a musterd that is too old for this' };
  if (status !== 200) return failed(`answers with status ${status}`);
  const sample: unknown = JSON.parse(Buffer.concat(pieces).toString());
  if (!matchesSchema(usageCountersResponse, sample))
    return failed('gives an answer that is not valid');
  return { at: sample.at, units: sample.units };
}

type Records = Omit<ClusterSnapshot, 'projects'> & {
  readonly projects: { has(name: string): boolean };
};

interface UsageSourceMachine {
  readonly machine: string;
  /** The machine's presence record, or undefined if it is absent. */
  readonly presence: Pick<Machine, 'apiUrl'> | undefined;
  readonly units: ReadonlySet<string>;
}

/**
 * Returns the machines that have any of the wanted units.
 * @throws {NotFoundError} for an unknown project
 */
export function machinesToPollForUsage(snapshot: Records, query: UsageQuery): UsageSourceMachine[] {
  const { project } = query;
  if (project !== undefined && !snapshot.projects.has(project)) {
    throw new NotFoundError(`project ${quoted(project)} does not exist`);
  }
  const names = query.unit?.split(',') ?? ['*'];
  const globs = names.map(compileGlob);
  const ids = query.machine === undefined ? null : new Set(query.machine.split(','));
  const chosen = new Map<string, Set<string>>();
  // A kept unit has only a state, and a unit of an absent machine only an assignment.
  for (const [unit, copies] of [...snapshot.assignments, ...snapshot.states]) {
    if (project !== undefined && snapshot.units.get(unit)?.project?.name !== project) continue;
    if (!names.includes(unit) && !globs.some((glob) => glob.matches(unit))) continue;
    for (const id of copies.keys()) {
      if (ids?.has(id) !== false) chosen.set(id, (chosen.get(id) ?? new Set<string>()).add(unit));
    }
  }
  return [...chosen].map(([machine, units]) => ({
    machine,
    presence: snapshot.machines.get(machine),
    units,
  }));
}
