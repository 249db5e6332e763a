import type { SystemdTimers } from '@muster/core/interfaces/systemd';

/** These timers keep their stamps, and never trigger. */
export function fakeTimers(): SystemdTimers {
  const stamps = new Map<string, number>();
  return {
    read: async (name) => ({ job: name.replace(/timer$/, 'service'), stamp: stamps.get(name) }),
    wasJobRequested: () => false,
    stamp: (name) => stamps.get(name),
    raiseStamp: async (name, at) => void stamps.set(name, Math.max(at, stamps.get(name) ?? 0)),
  };
}
