import type { Inspector, UnitDetail, UnitRegistry, UnitState } from '@muster/core';
import type { Forwarder } from '../http/forwarder.ts';
import { findApi } from '../http/find-api.ts';

export interface LiveStateOptions {
  readonly units: UnitRegistry;
  readonly inspector: Pick<Inspector, 'status'>;
  readonly forward: Forwarder;
  readonly self: { readonly machineId: string };
}

/** If more units than this are active, the machines are not asked, and their last reports count. */
const maxReads = 10;
const limitMs = 1000;

const downStates = ['inactive', 'failed', 'deactivating'];

/**
 * Asks the machines whether the units that they reported as active still are. A report is up to a
 * second late, and later for a flapping unit. If a script runs `systemctl stop` and then `musterctl
 * start`, the unit would still seem active and would stay down. Where a machine does not answer
 * within a second, its last report counts.
 */
export async function refreshStates(
  details: readonly (UnitDetail | null)[],
  options: LiveStateOptions,
): Promise<readonly (UnitDetail | null)[]> {
  const active = details.flatMap((detail) =>
    (detail?.states ?? []).filter(({ activeState }) => activeState === 'active'),
  );
  if (active.length === 0 || active.length > maxReads) return details;
  const live = new Map(
    await Promise.all(
      active.map(async (state) => [state, await readState(state, options)] as const),
    ),
  );
  return details.map((detail) => {
    if (detail === null) return null;
    return { ...detail, states: detail.states.map((state) => live.get(state) ?? state) };
  });
}

async function readState(state: UnitState, options: LiveStateOptions): Promise<UnitState> {
  const text = await Promise.race([
    readStatus(state, options).catch(() => null),
    new Promise<null>((resolve) => setTimeout(() => resolve(null), limitMs).unref()),
  ]);
  const activeState = /^ *Active: (\S+)/m.exec(text ?? '')?.[1] ?? state.activeState;
  return downStates.includes(activeState) ? { ...state, activeState, result: 'success' } : state;
}

/** @returns the output of `systemctl status` on the unit's machine; '' for an error response */
async function readStatus(
  { unit, machine }: UnitState,
  { units, inspector, forward, self }: LiveStateOptions,
): Promise<string> {
  if (machine === self.machineId) return inspector.status(unit);
  const path = `/v1/local/units/${encodeURIComponent(unit)}/status`;
  const apiUrl = await findApi(machine, units);
  const answer = await forward(apiUrl, path, AbortSignal.timeout(limitMs), machine);
  const pieces: Uint8Array[] = [];
  for await (const piece of answer.body) pieces.push(piece);
  return answer.status === 200 ? Buffer.concat(pieces).toString('utf8') : '';
}
