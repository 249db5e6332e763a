import type { SetupRequest } from '@muster/core';
import { acceptStore, init, join, leave, restore, setAddress } from '@muster/setup';
import type { Setup } from '@muster/setup';

/** Runs the command that musterctl has asked `musterd setup` for. */
export async function carryOutSetup(setup: Setup, request: SetupRequest): Promise<void> {
  if (request.verb === 'init') await init(setup, request);
  else if (request.verb === 'join') await join(setup, request);
  else if (request.verb === 'set-address') await setAddress(setup, request);
  else if (request.verb === 'accept') await acceptStore(setup, request);
  else if (request.verb === 'leave') await leave(setup, request);
  else if (request.verb === 'restore' || request.verb === 'recover') await restore(setup, request);
}
