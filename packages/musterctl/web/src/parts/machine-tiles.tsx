import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { groupBy } from '@muster/core/runtime/group-by';
import { templateOrName, parseUnitName } from '@muster/core/unit-file/unit-name';
import { machineBadge } from '../model/cluster.ts';
import type { Copy, Machine } from '../model/cluster.ts';
import { isProblemStatus, statusLabel } from '../model/status.ts';
import type { DisplayStatus } from '../model/status.ts';
import {
  isTemplate,
  joinWithDots,
  naturalOrder,
  pluralize,
  sanitizeText,
  shortUnitName,
} from '../model/text.ts';
import { StatusIcon, Text } from './text.tsx';
import { machineHref, unitHref } from './url-hash.ts';

/* The components that draw one machine in the overview, at each of three levels of detail. */

interface Props {
  readonly machine: Machine;
}

const classesOf = (machine: Machine): string =>
  `${machine.presence}${machineBadge(machine) === null ? '' : ' noted'}`;

function Tile(props: Props & { note?: string; children: ComponentChildren }) {
  const { id, name } = props.machine;
  return (
    <div class={`tile ${classesOf(props.machine)}`} data-row>
      <a class="head" href={machineHref(id)} title={sanitizeText(name, 256)}>
        <Text of={name} limit={64} />
        <small>{machineBadge(props.machine) ?? props.note}</small>
      </a>
      {props.children}
    </div>
  );
}

export function MachineUnitNames(props: Props) {
  const copies = props.machine.copies.toSorted((a, b) => naturalOrder(a.unit, b.unit));
  const link = ({ unit, machine, status }: Copy, text: string) => (
    <a
      key={unit}
      class={`copy ${status}`}
      href={unitHref(unit, machine)}
      title={`${unit}: ${statusLabel(status)}`}
    >
      <StatusIcon of={status} />
      {sanitizeText(text)}
    </a>
  );
  return (
    <Tile {...props} note={pluralize(copies.length, 'unit')}>
      {[...groupBy(copies, ({ unit }) => templateOrName(unit))].map(([group, members]) =>
        isTemplate(group) ? (
          <p key={group} class="instances">
            <span>{group.replace(/@(\.service$)?/, '')}</span>
            {members.map((copy) => link(copy, `@${parseUnitName(copy.unit).instance}`))}
          </p>
        ) : (
          <p key={group}>{link(members[0], shortUnitName(group))}</p>
        ),
      )}
    </Tile>
  );
}

/** SVG paths within a box of 10 by 10. The marks in base.css have the same shapes. */
const shapes: Readonly<Record<DisplayStatus, string>> = {
  up: 'm1 1h8v8h-8z',
  idle: 'm1 4h8v2h-8z',
  changing: 'm1 1h8v8h-8zm2 2v4h4v-4z',
  pending: 'm5 0 5 5-5 5-5-5z',
  flapping: 'm5 0 5 9h-10z',
  ended: 'm0 1h10l-5 9z',
  unhealthy: 'm3.5 0h3v6h-3zm0 7.5h3v2.5h-3z',
  failed: 'm2 0 3 3 3-3 2 2-3 3 3 3-2 2-3-3-3 3-2-2 3-3-3-3z',
};

/** Draws a machine's units as squares, with one SVG path per status to keep the DOM small. */
export function UnitStatusSquares({ columns, ...props }: Props & { columns: number }) {
  const { copies } = props.machine;
  const [pointed, setPointed] = useState<Copy>();
  const paths = new Map<string, string>();
  for (const [index, { status }] of copies.entries()) {
    const corner = `M${(index % columns) * 10} ${Math.floor(index / columns) * 10}`;
    paths.set(status, (paths.get(status) ?? '') + corner + shapes[status]);
  }
  const copyAt = ({ clientX, clientY, currentTarget }: MouseEvent & { currentTarget: Element }) => {
    const { left, top, width } = currentTarget.getBoundingClientRect();
    const size = width / columns;
    return copies[
      Math.floor((clientY - top) / size) * columns + Math.floor((clientX - left) / size)
    ];
  };
  return (
    <Tile {...props}>
      <svg
        viewBox={`0 0 ${columns * 10} ${Math.max(1, Math.ceil(copies.length / columns)) * 10}`}
        role="img"
        onMouseMove={(event) => setPointed(copyAt(event))}
        onMouseLeave={() => setPointed(undefined)}
        onClick={(event) => {
          const copy = copyAt(event);
          location.hash = copy ? unitHref(copy.unit, copy.machine) : machineHref(props.machine.id);
        }}
      >
        <title>
          {pointed
            ? `${pointed.unit}: ${statusLabel(pointed.status)}`
            : pluralize(copies.length, 'unit')}
        </title>
        {[...paths].map(([status, path]) => (
          <path key={status} class={status} d={path} />
        ))}
      </svg>
    </Tile>
  );
}

export function MachineCell(props: Props) {
  const { id, name, body, copies } = props.machine;
  const wrong = copies.filter(({ status }) => isProblemStatus(status)).length;
  const share = body?.promised
    ? Math.round((100 * body.promised.memoryBytes) / (body.capacity.memoryBytes || 1))
    : 0;
  const label = joinWithDots(
    sanitizeText(name, 64),
    machineBadge(props.machine),
    pluralize(copies.length, 'unit'),
    wrong > 0 && `${wrong} with a problem`,
    body && `${share} % of memory reserved`,
  );
  return (
    <a
      class={`cell ${classesOf(props.machine)}${wrong > 0 ? ' troubled' : ''}`}
      href={machineHref(id)}
      title={label}
      aria-label={label}
      tabIndex={-1}
      data-row
      style={{ '--share': `${share}%` }}
    >
      {wrong > 0 && wrong}
    </a>
  );
}
