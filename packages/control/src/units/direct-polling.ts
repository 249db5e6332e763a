import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Clock } from '@muster/core/runtime/clock';
import { MusterError } from '@muster/core/runtime/errors';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import type { WaitProgressLine, WaitRequest } from '@muster/protocol/bodies';
import { unitWithCopiesOfDetail } from '../render/current-state.ts';
import { waitOutcome } from './wait-outcome.ts';

interface Sources {
  readonly units: Pick<UnitRegistry, 'detail' | 'machine'>;
  readonly clock: Pick<Clock, 'sleep'>;
}

const maxUnits = 10;
const firstPauseMs = 10;
const maxPauseMs = 200;

/**
 * The fast path of a wait. It polls a few units directly while this process still loads the whole
 * cluster. Failures, global units, rolling updates and removals are left to `waitForUnits`.
 * @param opening - resolves when the cluster is loaded
 * @returns all lines of the wait if the units reach their state before that, and otherwise null
 */
export async function waitByDirectPolling(
  sources: Sources,
  request: Required<WaitRequest>,
  opening: Promise<unknown>,
): Promise<readonly WaitProgressLine[] | null> {
  const isPlaced = request.until === 'launched' || request.until === 'loaded';
  if (request.rolling !== null) return null;
  if (!isPlaced || request.machines !== null || request.units.length > maxUnits) return null;
  const over = new AbortController();
  try {
    return await Promise.race([opening.then(() => null), poll(sources, request, over.signal)]);
  } catch (error) {
    // The ordinary wait reports an outage, or goes on through it.
    if (error instanceof MusterError) return null;
    throw error;
  } finally {
    over.abort('over');
  }
}

async function poll(
  sources: Sources,
  request: Required<WaitRequest>,
  signal: AbortSignal,
): Promise<readonly WaitProgressLine[] | null> {
  const names = [...new Set(request.units)];
  for (let attempt = 1; ; attempt += 1) {
    await sources.clock.sleep(Math.min(maxPauseMs, attempt * firstPauseMs), signal);
    if (signal.aborted) return null;
    const lines = await Promise.all(names.map((name) => doneLine(sources, request, name)));
    if (lines.includes('give-up')) return null;
    if (lines.every((line) => typeof line === 'object'))
      return [...lines, { type: 'end', done: lines.length, failed: 0, pending: [] }];
  }
}

async function doneLine(
  { units }: Sources,
  request: Required<WaitRequest>,
  name: string,
): Promise<WaitProgressLine | 'pending' | 'give-up'> {
  const detail = await units.detail(name);
  if (detail === null || detail.revision < request.afterRevision) return 'give-up';
  const facts = unitFactsOf(name, detail.file);
  if (facts.isGlobal) return 'give-up';
  const subject = {
    ...unitWithCopiesOfDetail(detail),
    isGlobal: false,
    hasCheck: () => facts.requirements.check !== null,
    hasMatchingMachine: true,
    machines: new Map<string, never>(),
  };
  const outcome = waitOutcome(subject, request);
  if (outcome.type !== 'done') return outcome.type === 'pending' ? 'pending' : 'give-up';
  const machines = await Promise.all(
    outcome.machines.map(async (id) => ({
      id,
      address: (await units.machine(id))?.address ?? null,
    })),
  );
  return { type: 'done', unit: name, machines, hasEnded: outcome.hasEnded, note: outcome.note };
}
