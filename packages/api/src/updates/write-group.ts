import { defaultUpdateSettings, InvalidInputError, NotFoundError, parseWindow } from '@muster/core';
import type { Origin, UpdateGroup } from '@muster/core';
import type { GroupPatch } from '@muster/protocol';
import { quoted } from '@muster/protocol/schemas/quoted';
import type { GroupWrittenBody } from '@muster/protocol/schemas/update-schemas';
import { HttpError } from '../http/http-error.ts';
import type { Writer } from '../http/context.ts';
import { assertHeeded } from '../http/assert-heeded.ts';
import { renderGroup } from './render-updates.ts';

const maxAttempts = 5;

/** @param patch - null turns the updates of the group off */
export async function writeUpdateGroup(
  { units, clock, signal, origin }: Writer,
  name: string,
  patch: GroupPatch | null,
): Promise<GroupWrittenBody> {
  const window = patch?.window ?? null;
  const parsed = window === null ? null : parseWindow(window);
  if (typeof parsed === 'string')
    throw new InvalidInputError(`window ${quoted(window ?? '')}: ${parsed}`);
  // Updates can always be stopped. A resume must not turn on what was never set.
  const isSetting = Object.keys(patch ?? {}).some((key) => key !== 'isPaused');
  const view = await units.cluster();
  for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
    const snapshot = view.snapshot();
    const stored = snapshot.updateGroups.get(name);
    if (isSetting) assertHeeded(snapshot, 'reboots');
    else if (stored === undefined) {
      const on = [...snapshot.updateGroups.keys()].sort().join(', ');
      throw new NotFoundError(
        `updates are off for the group ${name}${on === '' ? '' : `; they are on for ${on}`}`,
      );
    }
    const next = patch && patched(stored, patch, origin);
    const written = await units.writeUpdateGroup(name, next, stored?.modRevision ?? 0);
    if (written.type === 'written') {
      const { revision } = written;
      return {
        revision,
        group: next && renderGroup({ ...next, name, modRevision: revision }, clock.now()),
      };
    }
    await clock.sleep(100, signal);
  }
  throw new HttpError(409, 'conflict', `the group ${name} is being changed by others, try again`);
}

function patched(
  stored: UpdateGroup | undefined,
  patch: GroupPatch,
  origin: Origin,
): Omit<UpdateGroup, 'name' | 'modRevision'> {
  const {
    slots,
    settleMs,
    zone = null,
    window = null,
  } = { ...defaultUpdateSettings, ...stored, ...patch };
  const isPaused = patch.isPaused ?? stored?.paused !== undefined;
  return {
    slots,
    settleMs,
    ...(zone === null ? {} : { zone }),
    ...(window === null ? {} : { window: window.trim() }),
    ...(isPaused ? { paused: stored?.paused ?? origin } : {}),
    origin,
  };
}
