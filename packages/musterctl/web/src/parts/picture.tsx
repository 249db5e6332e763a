import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Machine } from '../model/cluster.ts';
import { chooseDetailLevel, fitMachineCells, groupMachinesByLocation } from '../model/layout.ts';
import { statusesWorstFirst, statusLabel } from '../model/status.ts';
import { pluralize } from '../model/text.ts';
import { operationsInProgress } from '../model/under-way.ts';
import { usePage } from './hooks.ts';
import { MachineCell, UnitStatusSquares, MachineUnitNames } from './machine-tiles.tsx';
import { StatusIcon, Text } from './text.tsx';

/** The height of the legend, and the least space reserved above the picture, in pixels. */
const legendHeight = 36;
const leastTop = 350;

/** The overview of all machines with their units. */
export function ClusterMap() {
  const { cluster } = usePage();
  const hasWork = operationsInProgress(cluster).length > 0;
  const frame = useRef<HTMLDivElement>(null);
  const [room, setRoom] = useState({ width: 0, height: 0 });
  // Do not measure again when a problem card appears, because the machines would jump around.
  useEffect(() => {
    const measure = (): void => {
      const { width = 0, top = 0 } = frame.current?.getBoundingClientRect() ?? {};
      setRoom({ width, height: innerHeight - Math.max(leastTop, top + scrollY) - legendHeight });
    };
    measure();
    addEventListener('resize', measure);
    return () => removeEventListener('resize', measure);
  }, [hasWork]);
  const density = chooseDetailLevel(cluster);
  const picture = useMemo(() => {
    if (room.width === 0) return null;
    const all = [...cluster.machines.values()];
    const areas = groupMachinesByLocation(all);
    const { cell, across } = fitMachineCells(areas, room.width, room.height);
    const columns = Math.max(12, Math.ceil(Math.sqrt((2 * cluster.units.size) / all.length)));
    const letters = Math.min(20, Math.max(...all.map(({ name }) => name.length)));
    const tile = (machine: Machine) => {
      if (density === 'names') return <MachineUnitNames key={machine.id} machine={machine} />;
      if (density === 'cells') return <MachineCell key={machine.id} machine={machine} />;
      return <UnitStatusSquares key={machine.id} machine={machine} columns={columns} />;
    };
    return (
      <div
        class={`picture ${density}`}
        style={{
          '--cell': `${cell}px`,
          '--across': across,
          '--columns': columns,
          '--letters': letters,
        }}
      >
        {areas.map(({ label, machines }) => (
          <section key={label} style={{ '--machines': machines.length }}>
            {label && (
              <h2>
                <Text of={label} limit={64} />{' '}
                <small>· {pluralize(machines.length, 'machine')}</small>
              </h2>
            )}
            <div>{machines.map(tile)}</div>
          </section>
        ))}
      </div>
    );
  }, [cluster, room]);
  return (
    <div ref={frame}>
      {picture}
      <p class="legend">
        {density === 'cells'
          ? 'Each square is a machine, and its fill shows the reserved memory. Its number counts the units with a problem.'
          : statusesWorstFirst.toReversed().map((status) => (
              <span>
                <StatusIcon of={status} />
                {statusLabel(status)}
              </span>
            ))}
      </p>
    </div>
  );
}
