import { MachineNotices } from '@muster/servers';
import type { NoticesOptions } from '@muster/servers';
import type { DaemonParts } from './daemon-parts.ts';

/** Returns null if the machine was set up by hand. */
export function createNotices(
  { config: { membership, state, runtime }, clock, log, knownStore, restart }: DaemonParts,
  options: Pick<NoticesOptions, 'registry' | 'admin' | 'admission' | 'health' | 'bootId'>,
): MachineNotices | null {
  if (membership === undefined) return null;
  const own = { membership, state, runtime, clock, knownStore, restart };
  return new MachineNotices({ ...options, ...own, log: log.child({ component: 'member' }) });
}
