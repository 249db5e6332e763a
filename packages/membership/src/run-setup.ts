import { setAddress } from './address/set-address.ts';
import { join } from './join/join.ts';
import { restore } from './restore/restore.ts';
import { trustConfiguredEtcd } from './setup/accept-store.ts';
import { init } from './setup/init.ts';
import { leave } from './setup/leave.ts';
import { serveSetupRequest } from './setup/serve-setup.ts';

/** Runs `musterd setup`: carries out the request of the parent musterctl, and exits. */
export function runSetupProcess(): Promise<never> {
  return serveSetupRequest(async (setup, request) => {
    if (request.verb === 'init') await init(setup, request);
    else if (request.verb === 'join') await join(setup, request);
    else if (request.verb === 'set-address') await setAddress(setup, request);
    else if (request.verb === 'accept') await trustConfiguredEtcd(setup, request);
    else if (request.verb === 'leave') await leave(setup, request);
    else if (request.verb === 'restore' || request.verb === 'recover')
      await restore(setup, request);
  });
}
