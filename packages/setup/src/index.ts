export { setAddress } from './address/set-address.ts';
export { spareAddress, watchAddress } from './address/watch-address.ts';
export { join } from './join/join.ts';
export { restore } from './restore/restore.ts';
export { acceptStore } from './setup/accept-store.ts';
export { init } from './setup/init.ts';
export { leave } from './setup/leave.ts';
export { serveSetup } from './setup/serve-setup.ts';
export type { Setup } from './setup/setup.ts';
