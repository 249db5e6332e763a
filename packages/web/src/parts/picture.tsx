import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Machine } from '../model/cluster.ts';
import { areasOf, densityOf, fitCells } from '../model/layout.ts';
import { labelOf, statuses } from '../model/status.ts';
import { number, wordsOf } from '../model/text.ts';
import { workUnderWay } from '../model/under-way.ts';
import { usePage } from './hooks.ts';
import { Cell, NamesTile, SquaresTile } from './machine-tiles.tsx';
import { Mark, Text } from './text.tsx';

/** The height of the legend, and the least space reserved above the picture, in pixels. */
const legendHeight = 36;
const leastTop = 350;

/** The overview of all machines with their units. `light` has the words to highlight. */
export function Picture({ light }: { light: string }) {
  const { cluster } = usePage();
  const hasWork = workUnderWay(cluster).length > 0;
  const frame = useRef<HTMLDivElement>(null);
  const [room, setRoom] = useState({ width: 0, height: 0 });
  // Do not measure again when a cause card appears, because the machines would jump around.
  useEffect(() => {
    const measure = (): void => {
      const { width = 0, top = 0 } = frame.current?.getBoundingClientRect() ?? {};
      setRoom({ width, height: innerHeight - Math.max(leastTop, top + scrollY) - legendHeight });
    };
    measure();
    addEventListener('resize', measure);
    return () => removeEventListener('resize', measure);
  }, [hasWork]);
  const density = densityOf(cluster);
  const picture = useMemo(() => {
    if (room.width === 0) return null;
    const words = wordsOf(light);
    const areas = areasOf([...cluster.machines.values()]);
    const { cell, across } = fitCells(areas, room.width, room.height);
    const columns = Math.max(
      12,
      Math.ceil(Math.sqrt((2 * cluster.units.size) / cluster.machines.size)),
    );
    const letters = Math.min(
      20,
      Math.max(...[...cluster.machines.values()].map(({ name }) => name.length)),
    );
    const tile = (machine: Machine) => {
      if (density === 'names')
        return <NamesTile key={machine.id} machine={machine} words={words} />;
      if (density === 'cells') return <Cell key={machine.id} machine={machine} words={words} />;
      return <SquaresTile key={machine.id} machine={machine} words={words} columns={columns} />;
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
                <Text of={label} limit={64} /> <small>{number(machines.length)}</small>
              </h2>
            )}
            <div>{machines.map(tile)}</div>
          </section>
        ))}
      </div>
    );
  }, [cluster, light, room]);
  return (
    <div ref={frame}>
      {picture}
      <p class="legend">
        {density === 'cells'
          ? 'A square is a machine, filled by the memory that it has promised. Its number counts the units that are wrong.'
          : statuses.toReversed().map((status) => (
              <span>
                <Mark of={status} />
                {labelOf(status)}
              </span>
            ))}
      </p>
    </div>
  );
}
