import type { DataOperationState, OriginalData } from '@muster/core/model/data-operation';

/** Formats ms since the epoch for the name of a directory: `20270101T120000Z`. */
export function timeStamp(now: number): string {
  return new Date(now).toISOString().replace(/[-:]|\.\d+/g, '');
}

export function initialState(
  request: Pick<DataOperationState, 'kind' | 'unit' | 'from' | 'to' | 'snapshot' | 'units'>,
  now: number,
): DataOperationState {
  const lists = { launched: [], loaded: [], paths: [], oldData: [] };
  return { ...request, ...lists, id: timeStamp(now), phase: 'copying', attempts: 0 };
}

/** Returns what a repeated command takes over from an unfinished operation of the same kind. */
export function inheritedState(
  wanted: Pick<DataOperationState, 'to' | 'snapshot'>,
  earlier: DataOperationState,
): Partial<DataOperationState> {
  const { id, phase, units, launched, loaded, paths, oldData } = earlier;
  if (phase === 'copying') return { id };
  if (earlier.kind === 'move') {
    const next = phase === 'reverting' ? 'stopped' : phase;
    return { id, phase: next, units, launched, paths, oldData, stopRevision: earlier.stopRevision };
  }
  const isInstalled =
    phase === 'starting' && earlier.to === wanted.to && earlier.snapshot === wanted.snapshot;
  return {
    phase: isInstalled ? 'starting' : 'stopped',
    launched,
    loaded,
    original: inheritedOriginal(earlier),
  };
}

/** The repeated restore must never take the half-restored data that it finds for the old ones. */
function inheritedOriginal({
  phase,
  original,
  wayBack,
}: DataOperationState): OriginalData | undefined {
  // The units may have written to the restored data, so the old ones are no longer the newest.
  if (phase === 'starting') return undefined;
  if (original === undefined) return undefined;
  if (wayBack === 'done') return { machine: original.machine };
  // A copy that the units have not reached is not what they had before, and stays listed.
  return original.copy === undefined ? original : undefined;
}
