import { buffer } from 'node:stream/consumers';
import type { UnitInspector } from '@muster/core/interfaces/inspector';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { UnitState } from '@muster/core/model/unit-state';
import { realTimer, withTimeout } from '@muster/core/runtime/timeout';
import type { ActiveAndSubState } from '@muster/core/status/activity';
import { findPeerApiUrl, getFromPeer } from '../common/peers.ts';
import type { PeerContext } from '../common/peers.ts';

/** The options for asking machines for unit states. Without `peers`, only this one is asked. */
export interface LiveStateOptions extends Partial<PeerContext> {
  readonly units: UnitRegistry;
  readonly inspector: Pick<UnitInspector, 'status'>;
  readonly self: { readonly machineId: string };
}

/** A unit on one of its machines. */
export type UnitCopy = Pick<UnitState, 'unit' | 'machine'>;

/** Above this number of copies, the machines are not asked, and their reports in etcd are used. */
export const maxLiveStateCopies = 10;
const timeoutMs = 1000;

/**
 * Asks the machines for the current states of a few copies. A report in etcd is up to a second
 * late, and later for a flapping unit. If a script runs `systemctl stop` and then `musterctl
 * start`, the unit would still seem active and would stay down.
 * @returns the states by unit and machine, without machines that took longer than a second
 */
export async function queryLiveUnitStates(
  copies: readonly UnitCopy[],
  options: LiveStateOptions,
): Promise<ReadonlyMap<string, ReadonlyMap<string, ActiveAndSubState>>> {
  const found = new Map<string, Map<string, ActiveAndSubState>>();
  if (copies.length > maxLiveStateCopies) return found;
  await Promise.all(
    copies.map(async (copy) => {
      const state = await readState(copy, options);
      if (state === null) return;
      found.getOrInsertComputed(copy.unit, () => new Map()).set(copy.machine, state);
    }),
  );
  return found;
}

async function readState(
  copy: UnitCopy,
  options: LiveStateOptions,
): Promise<ActiveAndSubState | null> {
  const status = readStatus(copy, options).catch(() => null);
  const text = await withTimeout(status, timeoutMs, realTimer);
  // The API of another machine offers the live state only as the text of `systemctl status`. A
  // failed unit has `(Result: …)` in place of its sub-state.
  const [, activeState, subState] = /^ *Active: (\S+)(?: \(([a-z-]+)\))?/m.exec(text ?? '') ?? [];
  return activeState === undefined ? null : { activeState, subState: subState ?? activeState };
}

/** @returns the output of `systemctl status` on the unit's machine; '' for an error response */
async function readStatus(
  { unit, machine }: UnitCopy,
  { units, inspector, peers, access, self }: LiveStateOptions,
): Promise<string> {
  if (machine === self.machineId) return inspector.status(unit);
  if (peers === undefined) return '';

  const path = `/v1/local/units/${encodeURIComponent(unit)}/status`;
  const apiUrl = await findPeerApiUrl(machine, units);
  const signal = AbortSignal.timeout(timeoutMs);
  const answer = await getFromPeer({ peers, access }, { machine, apiUrl, path, signal });
  const text = (await buffer(answer.body)).toString();
  return answer.status === 200 ? text : '';
}
