import type { LabSystem, UpOptions } from '@muster/lab/lab';

/**
 * How the cluster of a run is built. `installed`: from the .deb, by `init` and `join`; server K runs
 * member K of etcd. `own-etcd`: the members of etcd run beside the machines.
 */
export const shapes = ['installed', 'own-etcd'] as const;
export type Shape = (typeof shapes)[number];

/** A shape, and for `own-etcd` what the machines boot. `installed` always boots a bare Debian 13. */
export type Setup =
  { readonly shape: 'installed' } | { readonly shape: 'own-etcd'; readonly system: LabSystem };

/** The lab for which a schedule is made. */
export interface LabLayout {
  readonly machines: number;
  /** Members of etcd. */
  readonly members: number;
  /** Machines 1 to this number run a member of etcd, and the others are workers; 0: none does. */
  readonly servers: number;
  /** Machines that reach etcd through the proxy. */
  readonly proxied: readonly number[];
  /** Whether the machines' systemd can do a soft reboot. */
  readonly hasSoftReboot: boolean;
}

/** The number of etcd's members in both shapes. */
const members = 3;

/** Returns the number of machines that run a member of etcd. */
export function serversIn(shape: Shape): number {
  return shape === 'installed' ? members : 0;
}

export function layoutFor(setup: Setup): LabLayout {
  const common = { machines: 5, members, servers: serversIn(setup.shape) };
  // A machine that has joined gets etcd's addresses from the cluster, so it cannot use the proxy.
  if (setup.shape === 'installed') return { ...common, proxied: [], hasSoftReboot: true };
  // This system may be Debian 12, whose systemd 252 has no soft reboot.
  return { ...common, proxied: [4, 5], hasSoftReboot: setup.system !== 'host' };
}

export function upOptionsFor(setup: Setup): UpOptions {
  return setup.shape === 'installed'
    ? { servers: members }
    : { etcd: members, system: setup.system };
}
