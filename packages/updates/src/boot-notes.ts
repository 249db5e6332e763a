import { join } from 'node:path';
import { rebootNeeds } from '@muster/core';
import { isRecord, StateFile } from '@muster/host';
import type { Need } from './reboot-need.ts';

/** Facts about the system, saved for the next musterd of the same boot. */
export interface BootNotes {
  readonly bootId: string;
  /** As the first musterd of this boot has read it. An update may change os-release later. */
  readonly version: string | null;
  readonly need: Need | null;
  /** In ms since the epoch. null: no reboot is needed. */
  readonly neededSince: number | null;
  readonly goesDown: boolean;
}

export function bootNotesFile(runtimeDirectory: string): StateFile<BootNotes> {
  return new StateFile(join(runtimeDirectory, 'system.json'), (value) => {
    if (!isRecord(value)) return null;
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

function parseNeed(value: unknown): Need | null {
  if (!isRecord(value)) return null;
  const { source, nextVersion } = value;
  const rebootNeed = rebootNeeds.find((word) => word === value['rebootNeed']);
  if (rebootNeed === undefined) return null;
  return {
    rebootNeed,
    ...(typeof source === 'string' ? { source } : {}),
    ...(typeof nextVersion === 'string' ? { nextVersion } : {}),
  };
}
