import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { StickyPin } from '@muster/core/model/pin';
import type { StickyPinsBody } from '@muster/protocol/bodies';

export function renderPins({ revision, pins }: ClusterSnapshot): StickyPinsBody {
  const rows = [...pins.values()].map(({ unit, machine, hostname = null }) => ({
    unit,
    machine,
    hostname,
  }));
  return { revision, homes: rows.sort((a, b) => (a.unit < b.unit ? -1 : 1)) };
}

export function stickyPinsOnMachine({ pins }: ClusterSnapshot, machine: string): StickyPin[] {
  return [...pins.values()].filter((pin) => pin.machine === machine);
}
