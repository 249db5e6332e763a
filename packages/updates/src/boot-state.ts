import { join } from 'node:path';
import { rebootNeedValues } from '@muster/core';
import { isJsonObject, StateFile } from '@muster/host';
import type { RebootNeedReport } from './reboot-need.ts';

/** The state of the operating system that survives a restart of musterd, but not a reboot. */
export interface BootState {
  readonly bootId: string;
  /** The OS version that was booted. It is saved because an update may change os-release. */
  readonly version: string | null;
  readonly need: RebootNeedReport | null;
  /** Since when a reboot has been needed, in ms since the epoch. Null if none is needed. */
  readonly neededSince: number | null;
  readonly goesDown: boolean;
}

export function openBootStateFile(runtimeDirectory: string): StateFile<BootState> {
  return new StateFile(join(runtimeDirectory, 'system.json'), (value) => {
    if (!isJsonObject(value)) return null;
    const { bootId, version, need, neededSince, goesDown } = value;
    if (typeof bootId !== 'string') return null;
    return {
      bootId,
      version: typeof version === 'string' ? version : null,
      need: parseNeed(need),
      neededSince: typeof neededSince === 'number' ? neededSince : null,
      goesDown: goesDown === true,
    };
  });
}

function parseNeed(value: unknown): RebootNeedReport | null {
  if (!isJsonObject(value)) return null;
  const { source, nextVersion } = value;
  const rebootNeed = rebootNeedValues.find((word) => word === value['rebootNeed']);
  if (rebootNeed === undefined) return null;
  return {
    rebootNeed,
    ...(typeof source === 'string' ? { source } : {}),
    ...(typeof nextVersion === 'string' ? { nextVersion } : {}),
  };
}
