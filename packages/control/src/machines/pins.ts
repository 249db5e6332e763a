import { unitsTiedTo } from '@muster/core/data/directories';
import { unitsBoundToData } from '@muster/core/data/kept-data';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { StickyPin } from '@muster/core/model/pin';
import type { StickyPinsBody } from '@muster/protocol/bodies';

export function renderPins(snapshot: ClusterSnapshot): StickyPinsBody {
  const { revision, pins, machines } = snapshot;
  const absent = new Set(pins.values().map(({ machine }) => machine)).difference(machines);
  const bound = absent.values().flatMap((id) => unitsBoundToData(snapshot, id));
  const waiting = new Set(bound.flatMap((unit) => unitsTiedTo(snapshot, unit)));
  const rows = [...pins.values()].map(({ unit, machine, hostname = null }) => ({
    unit,
    machine,
    hostname,
    ...(waiting.has(unit) && { needsRestore: true as const }),
  }));
  return { revision, homes: rows.sort((a, b) => (a.unit < b.unit ? -1 : 1)) };
}

export function stickyPinsOnMachine({ pins }: ClusterSnapshot, machine: string): StickyPin[] {
  return [...pins.values()].filter((pin) => pin.machine === machine);
}
