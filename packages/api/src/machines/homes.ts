import type { ClusterSnapshot, StickyHome } from '@muster/core';
import type { StickyHomesBody } from '@muster/protocol';

export function renderHomes({ revision, homes }: ClusterSnapshot): StickyHomesBody {
  const rows = [...homes.values()].map(({ unit, machine, hostname = null }) => ({
    unit,
    machine,
    hostname,
  }));
  return { revision, homes: rows.sort((a, b) => (a.unit < b.unit ? -1 : 1)) };
}

export function stickyHomesOnMachine({ homes }: ClusterSnapshot, machine: string): StickyHome[] {
  return [...homes.values()].filter((home) => home.machine === machine);
}
